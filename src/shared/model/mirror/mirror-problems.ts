// Finds the mirrors that need attention. Shared by `rollcall status` and the console.
import { LEASE_PREFIX, mirrorStateText, type MirrorStatus } from './mirror-status.ts';
import { timeAgo } from '../../text/time-text.ts';

export interface MirrorProblem {
  readonly name: string;
  /** Undefined if the mirror is stopped. */
  readonly status: MirrorStatus | undefined;
  /** The problem and its remedy. */
  readonly sentence: string;
}

interface LeaseChange {
  readonly at_ms: string;
  readonly reason: string;
  readonly change: {
    readonly instance: { readonly instance_id: string; readonly metadata?: object } | null;
  } | null;
}

export interface DefinitionReferences {
  readonly namespace: string;
  readonly name: string;
  readonly selector: { readonly services: readonly string[] } | null;
  readonly failover: readonly string[];
}

interface MirrorEvidence {
  readonly active: readonly MirrorStatus[];
  /** The history of MIRROR_SERVICE, newest first. */
  readonly leaseChanges: readonly LeaseChange[];
  /** Unix time. */
  readonly nowMs: number;
  /** The definitions of all namespaces. */
  definitions(): Promise<readonly DefinitionReferences[]>;
  hasRecords(name: string): Promise<boolean>;
  /** Whether a service has an instance, of any origin. */
  hasInstances(namespace: string, service: string): Promise<boolean>;
}

/** How long a mirror whose lease expired is reported even if nothing refers to it any more. */
const REPORT_CRASH_MS = 3_600_000;

/** The stale mirrors, and the stopped ones that are still needed. */
export async function findMirrorProblems(
  evidence: MirrorEvidence,
): Promise<readonly MirrorProblem[]> {
  const { active, leaseChanges } = evidence;
  const problems = active
    .filter(({ state }) => state === 'stale')
    .map((status): MirrorProblem => {
      const problem = `mirror ${status.name} is ${mirrorStateText(status)}, so its records expire`;
      const remedy = "check the network, the source's quorum and the mirror's credentials";
      return { name: status.name, status, sentence: `${problem}. To fix this, ${remedy}` };
    });
  const seen = new Set(active.map(({ name }) => name));
  const stopped = new Map<string, LeaseChange>();
  // A stopped mirror has no lease, so only the history has its name.
  for (const entry of leaseChanges) {
    const { instance_id: id = '', metadata = {} } = entry.change?.instance ?? {};
    const name = id.slice(LEASE_PREFIX.length);
    if (!id.startsWith(LEASE_PREFIX) || !('state' in metadata) || seen.has(name)) continue;
    seen.add(name);
    stopped.set(name, entry);
  }
  for (const [name, entry] of stopped) {
    const sentence = await stoppedProblem(evidence, name, entry, [...seen]);
    if (sentence !== undefined) problems.push({ name, status: undefined, sentence });
  }
  return problems;
}

/** `last` is the last change to the mirror's lease. Returns undefined if the mirror is retired. */
async function stoppedProblem(
  evidence: MirrorEvidence,
  name: string,
  last: LeaseChange,
  allNames: readonly string[],
): Promise<string | undefined> {
  const [atMs, { nowMs }] = [Number(last.at_ms), evidence];
  const hasExpired = last.reason === 'ttl_expired';
  const event = `${hasExpired ? 'its lease expired' : 'it stopped'} ${timeAgo(atMs, nowMs)}`;
  const metadata = last.change?.instance?.metadata ?? {};
  const isConsul = 'source' in metadata && String(metadata.source).startsWith('consul ');
  const command = isConsul ? 'rollcall mirror consul' : `rollcall mirror with --name ${name}`;
  const problem = `mirror ${name} is not running: ${event}. Restart ${command}`;
  const hasRecords = await evidence.hasRecords(name);
  // The Consul mirror adds no suffix to service names.
  for (const definition of isConsul ? [] : await evidence.definitions()) {
    const { namespace, name: defined, failover, selector } = definition;
    for (const service of [...failover, ...(selector?.services ?? [])]) {
      if (mirrorBySuffix(service, allNames) !== name) continue;
      // Its instances have another origin, so the suffix is a coincidence.
      if (!hasRecords && (await evidence.hasInstances(namespace, service))) continue;
      const prefix = namespace === 'default' ? '' : `${namespace}/`;
      return `${problem}, or remove ${service} from the definition of ${prefix}${defined}`;
    }
  }
  if (hasRecords) {
    const removal = isConsul ? '--remove' : `rollcall mirror purge ${name}`;
    return `${problem}, or remove its records with ${removal}`;
  }
  return hasExpired && nowMs - atMs < REPORT_CRASH_MS ? problem : undefined;
}

/** The longest name wins: `payment-us-west` comes from `us-west` rather than from `west`. */
const mirrorBySuffix = (service: string, names: readonly string[]): string | undefined =>
  names.filter((name) => service.endsWith(`-${name}`)).toSorted((a, b) => b.length - a.length)[0];
