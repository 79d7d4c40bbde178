// The actions for the command levels that the other clients do not use: conditional registrations,
// extended and reported checks, agent maintenance, and the `dns` and `backup` permissions.
import { seededRandom } from '../../../src/shared/lib/random.ts';
import type { CommandBody } from '../../../src/core/registry/index.ts';
import { unusualText } from '../../support/unusual-text.ts';
import type { WriteAction } from '../../support/write-action.ts';
import { makeGrant } from '../../unit/core/registry/access-fixture.ts';
import { agentMaintenance, report } from '../../unit/core/registry/fixtures.ts';

export const AGENT = '10.0.0.1';
/** The agent's instances, each with the reported check `up`. */
export const OWNED = ['r1', 'r2'];
/** Has a check that matches the HTTP status. */
export const EXTENDED = 'k5';
/** Registers with `ifAbsent`. */
export const EXCLUSIVE = 'x1';

/** A command that is sent once. Its outcome is checked by replaying the committed log. */
export interface SendAction {
  readonly kind: 'send';
  readonly body: CommandBody;
}

type Drawn = readonly [atMs: number, client: string, action: SendAction | WriteAction];

const ACTION_EVERY_MS = 80;
const LONG_TTL_MS = 3_600_000;
const ANY = { generation: 'any', retries: true } as const;

const send = (body: CommandBody): SendAction => ({ kind: 'send', body });
const register = (id: string, ttlMs = 0): WriteAction => ({
  kind: 'register',
  ids: [id],
  service: 'orders',
  ttlMs,
  ...ANY,
});

export function drawAgents(seed: number, chaosMs: number): readonly Drawn[] {
  const random = seededRandom(seed ^ 0x59f111f1);
  const pick = <T>(choices: readonly T[]): T => choices[random.integer(0, choices.length)] as T;
  const drawn: Drawn[] = [];
  for (let atMs = 500; atMs < chaosMs; atMs += ACTION_EVERY_MS * 2 * random.next()) {
    const text = unusualText(random);
    const action = pick<Drawn[2]>([
      register(pick(OWNED)),
      register(EXTENDED),
      register(EXCLUSIVE, LONG_TTL_MS),
      { kind: 'deregister', id: pick([...OWNED, EXCLUSIVE]), ...ANY },
      send({
        ...report(pick(OWNED), 'up', pick(['healthy', 'warning', 'unhealthy']), text),
        ...(drawn.length % 2 === 0 && { updatesOutput: true }),
      }),
      send(agentMaintenance(AGENT, pick([text, undefined]))),
      send({
        kind: 'setAgentMaintenance',
        namespace: 'default',
        agent: AGENT,
        reason: undefined,
        keepsFlag: true,
      }),
      send(makeGrant(`g${drawn.length}`, pick(['read:*', 'dns:*', 'backup:*']))),
    ]);
    drawn.push([atMs, 'agent', action]);
  }
  return drawn;
}
