// Checks the parts of G27 that a watcher can see. Registry time and probe results are not visible
// there, so protection-checker.ts cannot recompute the instances in use.
import type { ChangeRecord, Violation } from './history.ts';
import { addressOf, LAST_RESORT, versionOf } from './instance-text.ts';
import { applyGroup, type RevisionOrder } from './revision-order.ts';

export interface LastResortVerdict {
  readonly violations: readonly Violation[];
  /** How often an instance became a last resort. */
  readonly lastResorts: number;
  /** How often a last resort lost its address to a later registration. */
  readonly reusedAddresses: number;
}

const serviceOf = (content: string): string => content.split(' ', 1)[0] ?? '';
const isInUse = (content: string): boolean => content.split(' ', 2)[1] === 'HEALTHY';
const isLastResort = (content = ''): boolean => content.includes(LAST_RESORT);
const generationOf = (content: string): number => versionOf(content)?.generation ?? 0;
const endpointOf = (content: string): string => JSON.stringify(addressOf(content));
const FAILURES = ['silent', 'checks_failed'];

/**
 * `isCovered` selects instances of protected services that never change their own status. The
 * changes of the `holes` are inferred, so those revisions are not checked.
 */
export function checkLastResorts(
  order: RevisionOrder,
  holes: ReadonlySet<number>,
  isCovered: (instanceId: string) => boolean,
): LastResortVerdict {
  const state = new Map<string, string>();
  const failed = new Map<string, string>();
  const violations: Violation[] = [];
  let [lastResorts, reusedAddresses] = [0, 0];
  for (let revision = 1; revision <= order.size; revision++) {
    const changes = (order.get(revision) ?? []).filter(({ instanceId }) => isCovered(instanceId));
    const before = changes.map(({ instanceId }) => state.get(instanceId) ?? '');
    applyGroup(state, changes);
    for (const [at, { instanceId, mark, content }] of changes.entries()) {
      const wasInUse = isInUse(before[at] ?? '');
      if (wasInUse && FAILURES.includes(mark)) failed.set(instanceId, serviceOf(content));
      // A change without a mark only updates the output of a check.
      else if (wasInUse || mark !== '' || !state.has(instanceId)) failed.delete(instanceId);
    }
    if (holes.has(revision)) continue;
    for (const [at, change] of changes.entries()) {
      const wasLastResort = isLastResort(before[at]);
      if (!wasLastResort && isLastResort(change.content)) lastResorts++;
      if (wasLastResort && change.mark === 'address_reused') reusedAddresses++;
      const wrong = errorOf(change, before[at] ?? '', state, failed, revision);
      if (wrong === undefined) continue;
      const evidence = `at revision ${revision}, ${change.instanceId} ${wrong}`;
      violations.push({ guarantee: 'G27', evidence, checker: 'protection' });
    }
  }
  return { violations, lastResorts, reusedAddresses };
}

/** `failed` has the service of each instance that failed while it was in use. */
function errorOf(
  { mark, content, expired }: ChangeRecord,
  before: string,
  state: ReadonlyMap<string, string>,
  failed: ReadonlyMap<string, string>,
  revision: number,
): string | undefined {
  if (expired === true) return isInUse(before) ? 'expired while it was in use' : undefined;
  const all = [...state.values()];
  if (generationOf(content) === revision) {
    const isKept = all.some((one) => isLastResort(one) && endpointOf(one) === endpointOf(content));
    return isKept ? 'has the address of a last resort' : undefined;
  }
  if (!FAILURES.includes(mark) || !isInUse(before) || isLastResort(before)) return undefined;
  const isServed = all.some((one) => serviceOf(one) === serviceOf(content) && isInUse(one));
  // These instances have no connection, so a last resort needs two that have failed.
  const isAlone = [...failed.values()].filter((one) => one === serviceOf(content)).length < 2;
  return isServed || isAlone ? undefined : 'failed, and left its service without traffic';
}
