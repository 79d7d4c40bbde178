// The service definitions of a plan: puts and deletes, watchers of the defined services, and drains.
// Drawn from a separate random generator, so the rest of the plan stays the same.
import { seededRandom } from '../../../src/shared/lib/random.ts';
import { type DefinitionDraft, drawDefinition } from '../../support/definition-draws.ts';
import { TENANT_SERVICES, TENANTS } from './access-plan.ts';
import type { FaultAction } from './fault-plan.ts';
import type { Parameters } from './parameters.ts';

/** Services that have only copies. */
const COPY_SERVICES = ['front', 'edge'] as const;

export type DefinitionAction =
  | { readonly kind: 'define'; readonly definition: DefinitionDraft }
  | { readonly kind: 'undefine'; readonly name: string }
  /** Registers an instance, changes its attributes and drains it. */
  | { readonly kind: 'drain'; readonly service: string };

type Drawn = readonly [
  atMs: number,
  client: string,
  action:
    | DefinitionAction
    | {
        readonly kind: 'watch';
        readonly slowMs: number;
        readonly service: string;
        readonly applyMs: number;
      }
    | { readonly kind: 'fault'; readonly fault: FaultAction },
];

const CHANGE_EVERY_MS = 200;
const DRAIN_EVERY_MS = 400;
const HELD_LEVEL_RATIO = 0.25;
const RESTART_EVERY_MS = 400;

export function drawDefinitions(
  seed: number,
  { chaosMs, nodes }: Parameters,
  isGuarded: boolean,
): { readonly drawn: readonly Drawn[]; readonly holdLevelUntilMs: number } {
  const random = seededRandom(seed ^ 0x3956c25b);
  const pick = <T>(choices: readonly T[]): T => choices[random.integer(0, choices.length)] as T;
  const drawn: Drawn[] = [];
  const add = (...one: Drawn): void => void drawn.push(one);
  for (const service of [...COPY_SERVICES, 'invoices']) {
    const applyMs = pick([20, 150, 400]);
    add(100, `to-${service}`, { kind: 'watch', slowMs: pick([0, 0, 100]), service, applyMs });
  }
  const authors = isGuarded ? ['author', ...TENANTS] : ['author'];
  const everyMs = CHANGE_EVERY_MS / authors.length;
  for (let atMs = 300; atMs < chaosMs; atMs += everyMs * 2 * random.next()) {
    const name = pick([...COPY_SERVICES, ...TENANT_SERVICES]);
    const definition = drawDefinition(random, name, TENANT_SERVICES);
    const isPut = random.next() < 0.8;
    add(atMs, pick(authors), isPut ? { kind: 'define', definition } : { kind: 'undefine', name });
  }
  for (let atMs = 600; atMs < chaosMs; atMs += DRAIN_EVERY_MS * 2 * random.next()) {
    add(atMs, 'drainer', { kind: 'drain', service: pick(TENANT_SERVICES) });
  }
  // Access control cannot be enabled at the first command level.
  const isHeld = !isGuarded && random.next() < HELD_LEVEL_RATIO;
  const holdLevelUntilMs = isHeld ? Math.round(chaosMs / 4) : 0;
  for (const [position, node] of isHeld ? nodes.entries() : []) {
    const fault = { kind: 'stop', node, downMs: 50 } as const;
    add(holdLevelUntilMs + position * RESTART_EVERY_MS, '', { kind: 'fault', fault });
  }
  return { drawn, holdLevelUntilMs };
}
