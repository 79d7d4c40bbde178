// What `history` and `status` report about mirrors.
import { fetchAllPages, type RegistryClient } from '../../../client/index.ts';
import { findMirrorProblems } from '../../../shared/model/mirror/mirror-problems.ts';
import {
  MIRROR_KEY,
  MIRROR_SERVICE,
  mirrorNameOf,
  mirrorStateText,
  type MirrorStatus,
} from '../../../shared/model/mirror/mirror-status.ts';
import { listMirrors } from '../../../integrations/mirror/administration.ts';
import type { Instance__Output } from '../../../shared/schema/gen/rollcall/v1/Instance.ts';
import type { ReadOptions } from '../../../shared/schema/gen/rollcall/v1/ReadOptions.ts';
import { bestEffort } from '../best-effort.ts';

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

/** The stale mirrors, and the stopped ones that are still needed. Uses stale reads. */
export async function mirrorProblems(client: RegistryClient): Promise<readonly MirrorSummary[]> {
  const read = { consistency: 'STALE' } as const;
  const problems = await findMirrorProblems({
    active: await listMirrors(client, { read }),
    leaseChanges: await leaseHistory(client, read),
    nowMs: client.runtime.unixNow(),
    async definitions() {
      const { pages } = await fetchAllPages((page_token) =>
        client.definitions.list({ namespace: '*', read, page_token }),
      );
      return pages.flatMap((page) => page.definitions);
    },
    async hasRecords(name) {
      const selector = { namespace: '*', metadata: { [MIRROR_KEY]: name } };
      return (await client.listInstances({ selector, page_size: 1, read })).instances.length > 0;
    },
    async hasInstances(namespace, service) {
      const selector = { namespace, services: [service] };
      return (await client.listInstances({ selector, page_size: 1, read })).instances.length > 0;
    },
  });
  return problems.map(({ name, status, sentence }) => ({ ...summaryOf(name, status), sentence }));
}
