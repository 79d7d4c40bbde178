// What `history` and `status` report about mirrors.
import { fetchAllPages, type RegistryClient } from '../../client/index.ts';
import {
  LEASE_PREFIX,
  MIRROR_KEY,
  MIRROR_SERVICE,
  mirrorNameOf,
  mirrorStateText,
  type MirrorStatus,
} from '../../lib/mirror-status.ts';
import { timeAgo } from '../../lib/time-text.ts';
import { listMirrors } from '../../mirror/administration.ts';
import type { HistoryEntry__Output } from '../../schema/gen/rollcall/v1/HistoryEntry.ts';
import type { Instance__Output } from '../../schema/gen/rollcall/v1/Instance.ts';
import type { ReadOptions } from '../../schema/gen/rollcall/v1/ReadOptions.ts';
import { bestEffort } from '../best-effort.ts';
import { qualifiedName } from './definition-text.ts';

export interface MirrorSummary {
  readonly name: string;
  /** The state of the active process, `stopped`, or `unknown` if the client may not read it. */
  readonly state: string;
  readonly lag_ms: number | null;
  readonly sentence: string;
}

const summaryOf = (name: string, status: MirrorStatus | undefined): MirrorSummary => ({
  name,
  state: status?.state ?? 'stopped',
  lag_ms: status?.lagMs ?? null,
  sentence: `mirror ${name} is ${mirrorStateText(status)}`,
});

/** The current state of the mirrors that these instances came from, sorted by name. */
export async function mirrorsOf(
  client: RegistryClient,
  instances: readonly Instance__Output[],
  read: ReadOptions,
): Promise<readonly MirrorSummary[]> {
  const names = new Set(
    instances.flatMap((one) => mirrorNameOf(one.instance_id, one.metadata[MIRROR_KEY]) ?? []),
  );
  if (names.size === 0) return [];
  const active = await bestEffort(() => listMirrors(client, { read }));
  // An empty list means either that no mirror runs or that the client may not read the leases. In
  // the first case, the history shows the removal of a lease.
  const isReadable =
    active !== undefined &&
    (active.length > 0 || (await bestEffort(() => leaseHistory(client, read)))?.length);
  return [...names].toSorted().map((name) => {
    const status = active?.find((one) => one.name === name);
    if (isReadable) return summaryOf(name, status);
    const sentence = `the state of mirror ${name} is unknown: it requires the permission read:default/${MIRROR_SERVICE}`;
    return { name, state: 'unknown', lag_ms: null, sentence };
  });
}

const leaseHistory = async (client: RegistryClient, read: ReadOptions) =>
  (await client.history({ service_name: MIRROR_SERVICE, page_size: 1000, read })).entries;

/** How long a mirror whose lease expired is reported even if nothing refers to it any more. */
const REPORT_CRASH_MS = 3_600_000;

/** The stale mirrors, and the stopped ones that are still needed. Uses stale reads. */
export async function mirrorProblems(client: RegistryClient): Promise<readonly MirrorSummary[]> {
  const read = { consistency: 'STALE' } as const;
  const active = await listMirrors(client, { read });
  const problems = active
    .filter(({ state }) => state === 'stale')
    .map((status) => {
      const summary = summaryOf(status.name, status);
      const remedy = "check the network, the source's quorum and the mirror's credentials";
      return {
        ...summary,
        sentence: `${summary.sentence}, so its records expire. To fix this, ${remedy}`,
      };
    });
  const seen = new Set(active.map(({ name }) => name));
  // A stopped mirror has no lease, so only the history has its name.
  for (const entry of await leaseHistory(client, read)) {
    const { instance_id: id = '', metadata = {} } = entry.change?.instance ?? {};
    const name = id.slice(LEASE_PREFIX.length);
    if (!id.startsWith(LEASE_PREFIX) || !('state' in metadata) || seen.has(name)) continue;
    seen.add(name);
    const sentence = await stoppedProblem(client, name, entry, read);
    if (sentence !== undefined) problems.push({ ...summaryOf(name, undefined), sentence });
  }
  return problems;
}

/** `last` is the last change to the mirror's lease. Returns undefined if the mirror is retired. */
async function stoppedProblem(
  client: RegistryClient,
  name: string,
  last: HistoryEntry__Output,
  read: ReadOptions,
): Promise<string | undefined> {
  const [atMs, nowMs] = [Number(last.at_ms), client.runtime.unixNow()];
  const problem = `mirror ${name} is not running: it stopped ${timeAgo(atMs, nowMs)}`;
  const restart = `Restart rollcall mirror with --name ${name}`;
  const { pages } = await fetchAllPages((page_token) =>
    client.definitions.list({ namespace: '*', read, page_token }),
  );
  for (const definition of pages.flatMap((page) => page.definitions)) {
    const service = [...definition.failover, ...(definition.selector?.services ?? [])].find((one) =>
      one.endsWith(`-${name}`),
    );
    if (service === undefined) continue;
    return `${problem}. ${restart}, or remove ${service} from the definition of ${qualifiedName(definition)}`;
  }
  const selector = { namespace: '*', metadata: { [MIRROR_KEY]: name } };
  if ((await client.listInstances({ selector, page_size: 1, read })).instances.length > 0) {
    return `${problem}. ${restart}, or remove its records with rollcall mirror purge ${name}`;
  }
  const hasCrashed = last.reason === 'ttl_expired' && nowMs - atMs < REPORT_CRASH_MS;
  return hasCrashed ? `${problem}, when its lease expired. ${restart}` : undefined;
}
