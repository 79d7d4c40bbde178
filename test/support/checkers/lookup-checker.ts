// Checks the guarantees of docs/guides/dns.md: each response lists a service's healthy instances at
// one point in time, and every change appears. A node without a quorum serves its last state. A
// virtual address is stable and belongs to one service.
import type { FirstReported } from './first-reported.ts';
import type { LookupHistory, LookupRecord, Violation } from './history.ts';
import { NodeRevisions } from './node-revisions.ts';
import type { RevisionOrder } from './revision-order.ts';
import { responseText, type ServiceState, statesOf } from './service-states.ts';
import { firstAbove } from './reported-states.ts';

interface Evidence {
  readonly order: RevisionOrder;
  /** Revisions whose changes are inferred, ascending. */
  readonly holes: readonly number[];
  readonly reported: FirstReported;
  /** A lower bound on when each revision was applied, from the first on, ascending. */
  readonly notBeforeMs: readonly number[];
}

/**
 * Detects lost updates, not slow ones: the DNS thread has a low scheduling priority, so the nodes
 * and clients of a test can starve it for over a second. dns/freshness.thorough.test.ts checks the
 * documented propagation time on a virtual clock.
 */
const MAX_STALE_MS = 5000;
/** After catching up on a busy host, a node may fail queries or respond late for this long. */
const SETTLING_MS = 5000;
const MAX_VIOLATIONS = 10;

export function checkLookups(
  lookups: LookupHistory | undefined,
  evidence: Evidence,
): readonly Violation[] {
  if (lookups === undefined) return [];
  const { answers, held, calm } = lookups;
  const nodes = new NodeRevisions(held, evidence.reported);
  const services = new Set(answers.map(({ service }) => service));
  const states = statesOf(evidence.order, services);
  const found: string[] = [];
  for (const lookup of answers) {
    const { node, service, virtual, sentAtMs, doneAtMs } = lookup;
    let error: string | undefined;
    if (!isDefinite(lookup)) {
      const isCalm = calm.some(({ fromMs, toMs }) => fromMs <= sentAtMs && doneAtMs <= toMs);
      const isSettled = nodes.inSyncSince(node, sentAtMs) + SETTLING_MS <= sentAtMs;
      if ((isCalm && isSettled) || !isUnavailable(lookup)) error = 'while healthy';
    } else if (!virtual) error = errorOf(lookup, states.get(service) ?? [], nodes, evidence);
    if (error !== undefined) found.push(`${describe(lookup)} ${error}`);
  }
  found.push(...checkVirtual(answers, nodes));
  return found.slice(0, MAX_VIOLATIONS).map((text) => ({ guarantee: 'DNS', evidence: text }));
}

const isDefinite = ({ code }: LookupRecord): boolean => code === 'NOERROR' || code === 'NXDOMAIN';
/** Whether the node is down or has not caught up since it started. */
const isUnavailable = ({ code }: LookupRecord): boolean => code === 'SERVFAIL' || code === '';

function describe({ node, service, virtual, type, code, records, doneAtMs }: LookupRecord): string {
  const what = `${type} of ${service}${virtual ? ', virtual,' : ''}`;
  const response = code === '' ? 'nothing' : [code, ...records].join(' ');
  return `${node} returned <${response}> to ${what} at ${doneAtMs.toFixed(0)} ms`;
}

/** Returns what is wrong with the instances in a response, if anything. */
function errorOf(
  lookup: LookupRecord,
  states: readonly ServiceState[],
  nodes: NodeRevisions,
  { holes, notBeforeMs }: Evidence,
): string | undefined {
  const { node, type, code, records, sentAtMs, doneAtMs } = lookup;
  const text = responseText(code, records);
  const highest = firstAbove(notBeforeMs, doneAtMs);
  const lateMs = ({ from }: ServiceState): number => sentAtMs - nodes.since(node, from, sentAtMs);
  let at = states.findLastIndex(({ from }) => from <= highest);
  let state = states[at];
  for (; state !== undefined; state = states[--at]) {
    if (state.textOf(type) === text) return undefined;
    if (lateMs(state) > MAX_STALE_MS) break;
  }
  // It is unknown which inferred revision removed which instance.
  const hole = holes[firstAbove(holes, (state?.from ?? 0) - 1)];
  if (hole !== undefined && hole <= highest) return undefined;
  const wasValid = states.slice(0, Math.max(0, at)).some((one) => one.textOf(type) === text);
  if (state === undefined || !wasValid) return 'which matches no state of the service';
  return `${lateMs(state).toFixed(0)} ms after it had revision ${state.from}, which changed that`;
}

function* checkVirtual(answers: readonly LookupRecord[], nodes: NodeRevisions): Generator<string> {
  const addresses = new Map<string, string>();
  const owners = new Map<string, string>();
  /** Node and service -> when the address was last returned. */
  const servedAt = new Map<string, number>();
  for (const lookup of answers.toSorted((one, other) => one.sentAtMs - other.sentAtMs)) {
    const { node, service, virtual, type, records, sentAtMs, doneAtMs } = lookup;
    if (!virtual || !isDefinite(lookup)) continue;
    const nodeKey = `${node} ${service}`;
    const [record] = records;
    const servedMs = servedAt.get(nodeKey);
    if (record === undefined) {
      const isLost = servedMs !== undefined && servedMs < sentAtMs;
      if (isLost && !nodes.wasDown(node, servedMs, sentAtMs)) {
        yield `${describe(lookup)} after it had returned an address`;
      }
      continue;
    }
    servedAt.set(nodeKey, Math.max(doneAtMs, servedMs ?? 0));
    const [address = ''] = record.split(':', 1);
    const owner = owners.get(address) ?? service;
    owners.set(address, owner);
    if (owner !== service) yield `${describe(lookup)}, which is the address of ${owner}`;
    const key = `${type} ${service}`;
    const known = addresses.get(key) ?? record;
    addresses.set(key, known);
    if (known !== record || records.length > 1) yield `${describe(lookup)} after ${known}`;
  }
}
