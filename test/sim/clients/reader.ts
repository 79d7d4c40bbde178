// Reads of the simulated clients at every consistency level: single instances, lists, and
// pagination across nodes.
import { type Revision, revision } from '../../../src/shared/lib/ids.ts';
import type { Random } from '../../../src/shared/lib/random.ts';
import { runSteps } from '../../../src/shared/scheduling/time-slicing.ts';
import type { Consistency, RegistryNode } from '../../../src/core/ports/registry-node.ts';
import type {
  InstanceRecord,
  ListPosition,
  PinnedRevision,
} from '../../../src/core/registry/index.ts';
import type { ReadRecord } from '../../support/checkers/history.ts';
import { selectorOf } from '../../unit/core/registry/fixtures.ts';
import { contentOf, valueOf } from './record-text.ts';
import { anyMachine, type ClientContext, type Session } from './session.ts';

const READ_TIMEOUT_MS = 2500;
const MAX_PAGES = 40;
const MAX_STALENESS_MS = 300;

export const everything = selectorOf();

interface Query {
  readonly consistency: Consistency;
  readonly service?: string;
  readonly instanceId?: string;
}

interface Found {
  readonly revision: Revision;
  readonly records: readonly InstanceRecord[];
}

export async function read(
  env: ClientContext,
  session: Session,
  random: Random,
  wanted: Query,
): Promise<void> {
  const { timeline, api, coverage } = env;
  const { consistency } = wanted;
  const minRevision = random.next() < 0.6 ? session.seen : revision(0);
  const invokedAtMs = timeline.nowMs;
  const machine = anyMachine(env, random);
  if (consistency === 'linearizable') {
    env.records.readsBegun.push({ node: machine.id, atMs: invokedAtMs });
  }
  const reply = await api.call(machine, READ_TIMEOUT_MS, async (node) => {
    await node.read({ consistency, minRevision, maxStalenessMs: MAX_STALENESS_MS });
    if (machine.lacksState) env.fail('G13', `${machine.id} serves while it awaits a snapshot`);
    return lookup(node, wanted);
  });
  if (reply.kind !== 'value') {
    coverage.count('readFailures');
    return;
  }
  coverage.count(
    consistency === 'linearizable'
      ? 'linearizableReads'
      : consistency === 'bounded'
        ? 'boundedReads'
        : 'staleReads',
  );
  session.observe(reply.value.revision);
  const maxStalenessMs = MAX_STALENESS_MS;
  recordRead(env, session, { ...wanted, minRevision, maxStalenessMs, invokedAtMs }, reply.value);
}

/** Must run in the same loop iteration in which the read was permitted. */
function lookup(node: RegistryNode, { service, instanceId }: Query): Found {
  const { registry } = node;
  if (instanceId !== undefined) {
    const record = registry.get('default', instanceId);
    return { revision: registry.revision, records: record === undefined ? [] : [record] };
  }
  const selector = service === undefined ? everything : { ...everything, services: [service] };
  const { records } = registry.list(selector, undefined, { count: 1000, bytes: 1 << 20 });
  return { revision: registry.revision, records };
}

type ReadRequest = Query & Pick<ReadRecord, 'minRevision' | 'maxStalenessMs' | 'invokedAtMs'>;

function recordRead(
  env: ClientContext,
  session: Session,
  request: ReadRequest,
  found: Found,
): void {
  const record: ReadRecord = {
    client: session.name,
    ...request,
    returnedAtMs: env.timeline.nowMs,
    revision: found.revision,
    instances: new Map(found.records.map((one) => [one.instanceId, contentOf(one)])),
    values: new Map(found.records.map((one) => [one.instanceId, valueOf(one)])),
  };
  const values = [...record.values].map(([id, value]) => `${id}: ${value}`).join(', ');
  env.trace(session.name, `read ${request.consistency} at ${found.revision}: ${values}`);
  env.records.reads.push(record);
}

/** Fetches each page from another node. All pages have the revision of the first. */
export async function listPages(
  env: ClientContext,
  session: Session,
  random: Random,
  pageSize: number,
): Promise<void> {
  const { timeline, api, coverage } = env;
  const invokedAtMs = timeline.nowMs;
  const records: InstanceRecord[] = [];
  let at: Revision | undefined;
  let after: ListPosition | undefined;
  for (let page = 0; page < MAX_PAGES; page++) {
    const from = at;
    const cursor = after;
    const reply = await api.call(anyMachine(env, random), READ_TIMEOUT_MS, async (node) => {
      const consistency = from === undefined ? 'linearizable' : 'stale';
      const minRevision = from ?? revision(0);
      await node.read({ consistency, minRevision, maxStalenessMs: MAX_STALENESS_MS });
      const wanted = from ?? node.registry.revision;
      const pinned = await pin(node, wanted, from !== undefined && pageSize % 2 === 0);
      if (pinned === undefined) return undefined;
      const limit = { count: pageSize, bytes: 1 << 20 };
      const found = runSteps(node.registry.at(pinned).list(everything, cursor, limit));
      return { ...found, revision: wanted };
    });
    if (reply.kind !== 'value' || reply.value === undefined) {
      coverage.count('pagedListsAborted');
      return;
    }
    at = reply.value.revision;
    records.push(...reply.value.records);
    session.observe(at);
    if (!reply.value.more) {
      coverage.count('pagedLists');
      const request = { consistency: 'linearizable', minRevision: 0, invokedAtMs } as const;
      recordRead(env, session, request, { revision: at, records });
      return;
    }
    after = reply.value.records.at(-1);
  }
}

/**
 * Pins a revision as the APIs do. The ring buffer seldom overflows between two pages, so
 * `prefersJournal` skips it. Returns undefined if the revision is no longer retained.
 */
async function pin(
  node: RegistryNode,
  at: Revision,
  prefersJournal: boolean,
): Promise<PinnedRevision | undefined> {
  const recent = node.watches.pin(at, everything);
  const { oldestRevision = Infinity } = node.registry.journal;
  const usesJournal = oldestRevision <= at && (prefersJournal || recent === undefined);
  return usesJournal ? node.pinFromJournal(at, everything) : recent;
}
