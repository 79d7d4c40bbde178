// Reads the registry's journal, the audit log of instance changes.
import type { HistoryEntry__Output } from '../../shared/schema/gen/rollcall/v1/HistoryEntry.ts';
import type { RegistryApi } from '../core/registry-api.ts';
import { validNamespace, validService } from '../core/options/names.ts';
import { checkOptions } from '../core/options/option-names.ts';
import { readOnce, READ_OPTIONS, type AskOptions } from './read-once.ts';
import { type Instance, instanceFrom } from './instance.ts';

/** One entry of the audit log. */
export interface PastChange {
  /** The registry revision, as a decimal string. Changes in one batch share a revision. */
  readonly revision: string;
  /** Unix time in milliseconds. */
  readonly atMs: number;
  readonly kind: 'put' | 'remove';
  /** The instance after the change; for a removal, its last state. */
  readonly instance: Instance;
  /** A human-readable diff, such as `weight 50, was 100`. The text may change in any version. */
  readonly what: string;
  /** The reason given by the client or the registry (`ttl_expired`, `checks_failed`, …), or ''. */
  readonly reason: string;
  /** The actor that made the change, if known. */
  readonly actor: string;
  /** The client's address; '' if the registry made the change itself. */
  readonly from: string;
}

export interface HistoryOptions extends AskOptions {
  /** Only changes of this instance. */
  readonly id?: string;
  /** Only changes of instances of this service. */
  readonly service?: string;
  /** `*` selects all namespaces. Default: the client's namespace. */
  readonly namespace?: string;
  /** Only changes at or after this time. */
  readonly since?: Date;
  /** The maximum number of changes, newest first, from 1 to 100000. Default: 100. */
  readonly limit?: number;
}

const OPTIONS = {
  ...READ_OPTIONS,
  id: true,
  service: true,
  namespace: true,
  since: true,
  limit: true,
} as const;
const DEFAULT_LIMIT = 100;
const MAX_LIMIT = 100_000;
const MAX_PAGE_SIZE = 1000;

/** Returns the changes, newest first. @internal */
export async function fetchHistory(
  api: RegistryApi,
  closed: AbortSignal,
  defaultNamespace: string,
  options: HistoryOptions,
): Promise<readonly PastChange[]> {
  checkOptions(options, OPTIONS);
  const { id = '', service, namespace = defaultNamespace, since, limit = DEFAULT_LIMIT } = options;
  const filter = {
    namespace: namespace === '*' ? namespace : validNamespace(namespace),
    service_name: service === undefined ? '' : validService(service),
    instance_id: id,
    since_ms: since === undefined ? 0 : unixTimeOf(since),
  };
  if (!Number.isInteger(limit) || limit < 1 || limit > MAX_LIMIT) {
    throw new TypeError(`limit: ${String(limit)} is not an integer from 1 to ${MAX_LIMIT}`);
  }
  const changes: PastChange[] = [];
  let token = '';
  do {
    const page = { page_size: Math.min(MAX_PAGE_SIZE, limit - changes.length), page_token: token };
    const response = await readOnce(api, closed, options, (read, context) =>
      api.history({ ...filter, ...page, read }, context),
    );
    changes.push(...response.entries.flatMap(changeFrom));
    token = response.next_page_token;
  } while (token !== '' && changes.length < limit);
  return changes;
}

function unixTimeOf(since: Date): number {
  const unixMs = since instanceof Date ? since.getTime() : Number.NaN;
  if (!Number.isNaN(unixMs)) return unixMs;
  throw new TypeError(
    'since: must be a valid Date, such as new Date(Date.now() - 3_600_000) for the last hour',
  );
}

function changeFrom(entry: HistoryEntry__Output): readonly PastChange[] {
  const { revision, at_ms: at, actor, from, reason, change, what } = entry;
  if (change === null || change.instance === null) return [];
  const kind = change.kind === 'REMOVE' ? 'remove' : 'put';
  const instance = instanceFrom(change.instance);
  return [{ revision, atMs: Number(at), kind, instance, what, reason, actor, from }];
}
