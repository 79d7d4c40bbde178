// Puts and deletes service definitions. The outcomes are checked by replaying the committed log.
import { NO_POLICY } from '../../../src/shared/model/routing/call-policy.ts';
import type { Random } from '../../../src/shared/lib/random.ts';
import { runSteps } from '../../../src/shared/scheduling/time-slicing.ts';
import type { CommandBody, Definition, Selector } from '../../../src/core/registry/index.ts';
import { type SelectorDraft, selectorFrom } from '../../support/definition-draws.ts';
import { selectorOf } from '../../unit/core/registry/fixtures.ts';
import type { DefinitionAction } from '../plan/definition-plan.ts';
import { anyMachine, type ClientContext } from './session.ts';
import type { WriteJob } from './writer.ts';

type Change = Exclude<DefinitionAction, { readonly kind: 'drain' }>;

const ATTEMPT_MS = 1500;
const ATTEMPTS = 2;
/** No run reaches it. */
const MEMBER_LIMIT = 4000;
const MAX_SCAN_AGE_MS = 300;
const CALL_POLICY = { ...NO_POLICY, timeoutMs: 1000, maxAttempts: 3 };

export async function changeDefinition(
  env: ClientContext,
  { session, random, mark }: WriteJob,
  change: Change,
): Promise<void> {
  const { api, guard, coverage, timeline } = env;
  const body = bodyOf(env, random, change);
  if (body === undefined) return;
  // Instances change between the scan and the put.
  await timeline.sleep(MAX_SCAN_AGE_MS * random.next() ** 2, undefined, 'put in flight');
  for (let attempt = 0; attempt < ATTEMPTS && !env.stopping(); attempt++) {
    const reply = await api.call(anyMachine(env, random), ATTEMPT_MS, (node) =>
      guard === undefined
        ? node.writes.execute(body, { requestId: mark, actor: mark, from: mark })
        : guard.write(node, session.name, body, mark),
    );
    if (reply.kind !== 'value') continue;
    env.trace(session.name, `${mark} ${JSON.stringify(reply.value)}`);
    if (reply.value.kind === 'denied') coverage.count('definitionsDenied');
    return;
  }
}

const selectorIn = (draft: SelectorDraft): Selector => selectorOf(selectorFrom(draft));

/** Scans on any node, however far it lags. Returns undefined if that node is down. */
function bodyOf(env: ClientContext, random: Random, change: Change): CommandBody | undefined {
  const namespace = 'default';
  if (change.kind === 'undefine') return { kind: 'deleteDefinition', namespace, name: change.name };
  const { selector, split, name } = change.definition;
  const definition: Definition = {
    ...change.definition,
    namespace,
    selector: selector && selectorIn(selector),
    split: split.map((subset) => ({ ...subset, selector: selectorIn(subset.selector) })),
  };
  const definitions = anyMachine(env, random).node?.registry.definitions;
  if (definitions === undefined) return undefined;
  const condition = random.next();
  const stored = definitions.get(namespace, name);
  // Simulated services never defer work, so this follow-up, however late, must change nothing.
  if (env.guard === undefined && stored !== undefined && condition > 0.8 && condition <= 0.9) {
    const scan = runSteps(definitions.scan(stored.definition));
    const services = [{ namespace, name, version: stored.version, scan }];
    return { kind: 'resolveDefinitions', memberLimit: MEMBER_LIMIT, services };
  }
  const hasPolicy = condition > 0.6 && condition <= 0.8;
  return {
    kind: 'putDefinition',
    definition: hasPolicy ? { ...definition, callPolicy: CALL_POLICY } : definition,
    ifVersion: condition < 0.2 ? (stored?.version ?? 1) : 0,
    ifAbsent: condition > 0.9,
    ...(condition > 0.5 && condition <= 0.6 && { force: true as const }),
    memberLimit: MEMBER_LIMIT,
    scan: runSteps(definitions.scan(definition)),
  };
}
