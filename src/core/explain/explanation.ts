// Explains why an instance is or is not returned by discovery. All APIs and the in-memory test
// registry share this text.
import { portOf } from '../../shared/model/routing/endpoint.ts';
import { countEach, trafficSummary } from '../../shared/model/health/no-traffic-reason.ts';
import { isCopyId, parseCopyId } from '../../shared/model/routing/copy-id.ts';
import type { Revision } from '../../shared/lib/ids.ts';
import type { Steps } from '../../shared/scheduling/time-slicing.ts';
import {
  canSee,
  decodeEndpoint,
  hasLostAddress,
  type InstanceRecord,
  isLastResort,
  selectAll,
  type JournalQuery,
  type PastChange,
  type Registry,
  visibleRegistry,
  type Status,
  type View,
} from '../registry/index.ts';
import { emptyServiceState, type ServiceState } from '../../shared/model/health/service-state.ts';
import { diagnose } from './diagnosis.ts';
import {
  describeInstance,
  type ExplainContext,
  remedyOf,
  shortReason,
} from './instance-sentence.ts';
import { definitionText, membershipText, protectionNote } from './definition-text.ts';
import { removalText } from './change-text.ts';
import {
  failoverMirrorNote,
  mirrorNote,
  removedMirrorNote,
  serviceMirrorNotes,
} from './mirror-note.ts';
import { overdueNote } from './overdue-note.ts';
import { unknownIdHint, unknownServiceHint } from './unknown-names.ts';
import { instanceClientNote, clientNotes } from './client-notes.ts';

/** The fields of ExplainResponse that only a service has. */
interface Headline {
  readonly state: ServiceState | '';
  readonly cause: string;
  readonly remedy: string;
  readonly exampleId: string;
  readonly outageCause: string;
  readonly outageExampleId: string;
}

export const NO_HEADLINE: Headline = {
  state: '',
  cause: '',
  remedy: '',
  exampleId: '',
  outageCause: '',
  outageExampleId: '',
};

export interface Explanation extends Headline {
  readonly revision: Revision;
  readonly summary: string;
  readonly reasons: readonly Reason[];
}

interface Reason {
  readonly instanceId: string;
  readonly status: Status;
  /** The human-readable explanation of the instance's status. */
  readonly sentence: string;
}

/** The data sources for an explanation. */
export interface ExplainSources {
  readonly registry: Registry;
  /** The client's visible scope. Undefined means unrestricted. */
  readonly view: View | undefined;
  /** Unix time in milliseconds. */
  readonly nowMs: number;
  /** Runs long work, such as a search for a similar name, in time slices. */
  run<T>(steps: Steps<T>): Promise<T>;
  /** Returns journal entries, newest first, or none if the journal is unavailable. */
  changes(query: ChangeQuery, max: number): Promise<readonly PastChange[]>;
  /** Returns the Unix time of the last heartbeat, or undefined to use the record's value. */
  heartbeatMs(namespace: string, instanceId: string): Promise<number | undefined>;
  /** Returns how long a check of the instance has been overdue, or 0. */
  checkOverdueMs(record: InstanceRecord): Promise<number>;
}

/** Selects one instance or one service. Either `serviceName` or `instanceId` is ''. */
type ChangeQuery = Pick<JournalQuery, 'namespace' | 'serviceName' | 'instanceId'>;

/** Maximum number of journal entries searched for the cause of an instance's state. */
const MAX_JOURNAL_SCAN = 100;
/** Of a service's instances without traffic, how many are counted in the summary. */
const MAX_COUNTED = 1000;
/** How many of the counted instances are explained individually. */
const MAX_REASONS = 100;
const OUT_OF_ROTATION: readonly Status[] = ['starting', 'unhealthy', 'draining'];

const isSetByClient = ({ maintenance, lifecycle }: InstanceRecord): boolean =>
  maintenance || lifecycle !== 'serving';

export async function explainInstance(
  sources: ExplainSources,
  namespace: string,
  instanceId: string,
): Promise<Explanation> {
  const { registry, view, nowMs } = sources;
  const { revision } = registry;
  const scope = visibleRegistry(registry, view);
  const record = scope.get(namespace, instanceId);
  const query = { namespace, instanceId, serviceName: '' };
  if (record === undefined) {
    const notFoundText = await sources.run(unknownIdHint(scope, namespace, instanceId));
    const [last] = await sources.changes(query, 1);
    const removal = removalText(last, nowMs) ?? (await removalOfLowerCaseId(sources, query));
    const summary =
      removal === undefined ? notFoundText : `${removal}.${removedMirrorNote(last, sources)}`;
    return { ...NO_HEADLINE, revision, summary, reasons: [] };
  }
  // Read before the first await, while the original and the definition still match the record.
  const describe = prepareDescription(registry, record);
  const changes = isSetByClient(record) ? await sources.changes(query, MAX_JOURNAL_SCAN) : [];
  const heartbeatMs = (await sources.heartbeatMs(namespace, instanceId)) ?? record.lastHeartbeatMs;
  const overdue = await overdueNote([record], sources);
  const sentence =
    describe({ nowMs, heartbeatMs, changes }) +
    mirrorNote(record, sources) +
    instanceClientNote(record) +
    (overdue && ` ${overdue}`);
  const { status } = record;
  return {
    ...NO_HEADLINE,
    revision,
    summary: sentence,
    reasons: [{ instanceId, status, sentence }],
  };
}

/** Reads what the registry has on the instance now, and returns a function that formats it. */
function prepareDescription(
  registry: Registry,
  record: InstanceRecord,
): (context: ExplainContext) => string {
  const original = originalOf(registry, record);
  const membership = membershipText(registry.definitions, record);
  const isCandidate = registry.protection.isCandidate(record) && !hasLostAddress(record);
  return (context) =>
    `${describeInstance(record, { ...context, isCandidate }, original)} ${membership}`.trimEnd();
}

/** For a copy, the registered instance. Otherwise the record itself. */
function originalOf(registry: Registry, record: InstanceRecord): InstanceRecord {
  const copy = parseCopyId(record.instanceId);
  return (copy && registry.get(record.namespace, copy.originalId)) ?? record;
}

/**
 * Looks up the lower-case ID in the journal. The "did you mean" hint covers only registered
 * instances, but the client may mean a removed one.
 */
async function removalOfLowerCaseId(
  sources: ExplainSources,
  query: ChangeQuery,
): Promise<string | undefined> {
  const { namespace, instanceId } = query;
  const lower = instanceId.trim().toLowerCase();
  if (lower === instanceId) return undefined;
  const [last] = await sources.changes({ ...query, instanceId: lower }, 1);
  const removal = removalText(last, sources.nowMs);
  return removal && `${instanceId} is not registered in namespace ${namespace}, and ${removal}`;
}

function headlineOf(
  { registry, view, nowMs }: ExplainSources,
  namespace: string,
  serviceName: string,
): Headline {
  const found = diagnose(registry, view, namespace, serviceName);
  if (found === undefined) return NO_HEADLINE;
  const { state, cause } = found;
  const example = state === 'healthy' ? undefined : found.example;
  const exampleId = example?.instanceId ?? '';
  return {
    ...NO_HEADLINE,
    ...(state === 'down' && { outageCause: cause, outageExampleId: exampleId }),
    state,
    cause,
    exampleId,
    // The checks of a copy are those of its original, which is hidden.
    remedy: example && !isCopyId(exampleId) ? remedyOf(example, nowMs) : '',
  };
}

/** `removal` is that of the service's last instance. */
const stateAfter = ({ instanceId, atMs, reason }: PastChange): ServiceState =>
  emptyServiceState({ instance_id: instanceId, removed_at_ms: String(atMs), reason });

export async function explainService(
  sources: ExplainSources,
  namespace: string,
  serviceName: string,
): Promise<Explanation> {
  const { registry, view, nowMs } = sources;
  const head = { revision: registry.revision, ...headlineOf(sources, namespace, serviceName) };
  const scope = visibleRegistry(registry, view);
  const isVisible = canSee(view, namespace, serviceName);
  const total = scope.countOf(namespace, serviceName);
  const copies = isVisible ? registry.definitions.copiesIn(namespace, serviceName) : 0;
  const selector = { ...selectAll(namespace), services: [serviceName], view };
  const limit = { count: MAX_COUNTED, bytes: Number.POSITIVE_INFINITY };
  const { records: unhealthy, more } = registry.list(
    { ...selector, statuses: OUT_OF_ROTATION },
    undefined,
    limit,
  );
  const sample = registry.list(selector, undefined, limit).records;
  const portless = sample.filter(
    ({ status, encoded }) => status === 'healthy' && portOf(decodeEndpoint(encoded)) === undefined,
  );
  const records = [...new Set([...unhealthy, ...portless, ...sample.filter(isLastResort)])];
  const summary = trafficSummary({
    service: serviceName,
    namespace,
    registered: total - copies,
    copies,
    counts: countEach(records.map((one) => shortReason(one, originalOf(registry, one)))),
    remarks: more ? ['more not counted'] : [],
  });
  const explained = records
    .slice(0, MAX_REASONS)
    .map((record) => ({ record, describe: prepareDescription(registry, record) }));
  const definition = isVisible
    ? definitionText(registry.definitions, { namespace, serviceName }, nowMs)
    : '';
  const mirrors = serviceMirrorNotes(sample, sources);
  const standby = isVisible ? await standbyNotes(sources, namespace, serviceName) : [];
  const protection = isVisible ? protectionNote(registry, namespace, serviceName) : '';
  const overdue = await overdueNote([...records, ...sample], sources);
  const clients = clientNotes(sample, total);
  const notes = [overdue, protection, definition, ...standby, ...mirrors, ...clients]
    .filter((note) => note !== '')
    .join(' ');
  const query = { namespace, serviceName, instanceId: '' };
  const recent = records.some(isSetByClient) ? await sources.changes(query, MAX_COUNTED) : [];
  const reasons = explained.map(({ record, describe }) => {
    const { instanceId, status } = record;
    const own = recent.filter((change) => change.instanceId === instanceId);
    // A list stays short: it names the actor only along with a reason.
    const changes = own.some(({ reason }) => reason !== '') ? own : [];
    const sentence =
      describe({ nowMs, heartbeatMs: undefined, changes }) + mirrorNote(record, sources);
    return { instanceId, status, sentence };
  });
  if (total > 0) return { ...head, summary: notes ? `${summary}. ${notes}` : summary, reasons };
  const [last] = await sources.changes(query, 1);
  const removal = removalText(last, nowMs);
  if (last === undefined || removal === undefined) {
    const suffix = notes
      ? `. ${notes}`
      : await sources.run(unknownServiceHint(scope, namespace, serviceName));
    return { ...head, summary: summary + suffix, reasons };
  }
  const details = removedMirrorNote(last, sources) + (notes && ` ${notes}`);
  const text = `${summary}: ${removal}${details && `.${details}`}`;
  return { ...head, state: stateAfter(last), summary: text, reasons };
}

/** Sentences about the inactive failover services whose mirror is not synced. */
async function standbyNotes(
  sources: ExplainSources,
  namespace: string,
  name: string,
): Promise<readonly string[]> {
  const { registry, view } = sources;
  const failover = registry.definitions.get(namespace, name)?.definition.failover ?? [];
  if (failover.length === 0) return [];
  const { activeFailover } = registry.definitions.status(namespace, name);
  const standby = failover.filter((service) => !activeFailover.includes(service));
  return Promise.all(
    standby.map(async (serviceName) => {
      const selector = { ...selectAll(namespace), services: [serviceName], view };
      const limit = { count: 1, bytes: Number.POSITIVE_INFINITY };
      // The records of a stale or stopped mirror expire, and then only the journal has them.
      const sample =
        registry.list(selector, undefined, limit).records[0] ??
        (await sources.changes({ namespace, serviceName, instanceId: '' }, 1))[0]?.before;
      return failoverMirrorNote(serviceName, sample, sources);
    }),
  );
}
