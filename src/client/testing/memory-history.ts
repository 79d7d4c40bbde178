// Explain and History for the in-memory registry, with the same text as the cluster.
import { invalidArgument } from '../../shared/model/protocol/registry-error.ts';
import { runSteps, type Steps } from '../../shared/scheduling/time-slicing.ts';
import { describeDiff } from '../../core/explain/difference.ts';
import { explainInstance, explainService } from '../../core/explain/explanation.ts';
import type {
  RevisionChanges,
  CommandHeader,
  PastChange,
  Registry,
} from '../../core/registry/index.ts';
import type { ExplainRequest } from '../../shared/schema/gen/rollcall/v1/ExplainRequest.ts';
import type { ExplainResponse__Output } from '../../shared/schema/gen/rollcall/v1/ExplainResponse.ts';
import type { HistoryEntry__Output } from '../../shared/schema/gen/rollcall/v1/HistoryEntry.ts';
import type { HistoryRequest } from '../../shared/schema/gen/rollcall/v1/HistoryRequest.ts';
import type { HistoryResponse__Output } from '../../shared/schema/gen/rollcall/v1/HistoryResponse.ts';
import { toClientError, toProto, STATUS_NAMES } from './record-conversion.ts';

type Query = Pick<PastChange, 'namespace' | 'instanceId' | 'serviceName'>;

const DEFAULT_PAGE = 100;

export class MemoryJournal {
  /** Oldest first, indexed by position. */
  readonly #changes: PastChange[] = [];

  write(
    { unixTimeMs: atMs, from }: Pick<CommandHeader, 'unixTimeMs' | 'from'>,
    { revision, changes }: RevisionChanges,
  ): void {
    for (const { before, after, reason, actor } of changes) {
      const { namespace = '', instanceId = '' } = after ?? before ?? {};
      const names = { namespace, instanceId, serviceName: after?.serviceName ?? '' };
      const position = this.#changes.length;
      this.#changes.push({
        revision,
        atMs,
        actor,
        from,
        reason,
        ...names,
        position,
        before,
        after,
      });
    }
  }

  /**
   * Newest first. The namespace `*` matches every namespace, and an empty id or service name
   * matches any.
   */
  find({ namespace, instanceId, serviceName }: Query): readonly PastChange[] {
    const isMatch = ({ before, after, ...change }: PastChange): boolean =>
      (namespace === '*' || change.namespace === namespace) &&
      (instanceId === '' || change.instanceId === instanceId) &&
      [before, after].some((record) => serviceName === '' || record?.serviceName === serviceName);
    return this.#changes.filter(isMatch).toReversed();
  }

  get oldestMs(): number {
    return this.#changes[0]?.atMs ?? 0;
  }
}

/** The registry being queried. */
interface RegistrySource {
  readonly registry: Registry;
  readonly journal: MemoryJournal;
  readonly clock: { unixNow(): number };
  lastHeartbeat(namespace: string, instanceId: string): number | undefined;
}

export async function explain(
  memory: RegistrySource,
  { namespace: given, instance_id: id = '', service_name: service = '' }: ExplainRequest,
): Promise<ExplainResponse__Output> {
  if ((id === '') === (service === '')) {
    throw toClientError(
      invalidArgument('instance_id', 'set either instance_id or service_name, not both'),
    );
  }
  const namespace = given || 'default';
  const { registry, clock, journal } = memory;
  const sources = {
    registry,
    view: undefined,
    nowMs: clock.unixNow(),
    run: async <T>(steps: Steps<T>) => runSteps(steps),
    changes: (query: Query, max: number) => Promise.resolve(journal.find(query).slice(0, max)),
    heartbeatMs: () => Promise.resolve(memory.lastHeartbeat(namespace, id)),
    checkOverdueMs: () => Promise.resolve(0),
  };
  const { revision, summary, reasons, ...found } = await (id === ''
    ? explainService(sources, namespace, service)
    : explainInstance(sources, namespace, id));
  return {
    revision: String(revision),
    summary,
    outage_cause: found.outageCause,
    outage_example_id: found.outageExampleId,
    state: found.state,
    cause: found.cause,
    remedy: found.remedy,
    example_id: found.exampleId,
    election_problems: [],
    reasons: reasons.map(({ instanceId, status, sentence }) => ({
      instance_id: instanceId,
      status: STATUS_NAMES[status],
      sentence,
    })),
  };
}

export function history(
  { registry, journal }: RegistrySource,
  request: HistoryRequest,
): HistoryResponse__Output {
  const { namespace, instance_id: instanceId = '', service_name: serviceName = '' } = request;
  const sinceMs = Number(request.since_ms ?? 0);
  const beforePosition = request.page_token ? Number(request.page_token) : Infinity;
  const found = journal
    .find({ namespace: namespace || 'default', instanceId, serviceName })
    .filter(({ position, atMs }) => position < beforePosition && atMs >= sinceMs);
  const page = found.slice(0, request.page_size || DEFAULT_PAGE);
  return {
    revision: String(registry.revision),
    entries: page.map(entryOf),
    next_page_token: page.length < found.length ? String(page.at(-1)?.position) : '',
    definition_changes: [],
    oldest_ms: String(journal.oldestMs),
  };
}

function entryOf(change: PastChange): HistoryEntry__Output {
  const { before, after, actor, from, reason, atMs } = change;
  const record = after ?? before;
  const instance = record === undefined ? null : toProto(record);
  const kind = after === undefined ? 'REMOVE' : 'PUT';
  return {
    revision: String(change.revision),
    at_ms: String(atMs),
    actor,
    from,
    reason,
    change: { kind, instance, reason, actor },
    what: describeDiff(before, after),
  };
}
