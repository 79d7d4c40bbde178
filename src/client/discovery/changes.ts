// The ordered, resumable change stream of a service, on a dedicated watch.
import { SnapshotBuffer } from '../../shared/model/protocol/watch-reducer.ts';
import type { Change__Output } from '../../shared/schema/gen/rollcall/v1/Change.ts';
import type { WatchResponse__Output } from '../../shared/schema/gen/rollcall/v1/WatchResponse.ts';
import type { RegistryApi } from '../core/registry-api.ts';
import { type Instance, instanceFrom } from './instance.ts';

interface ChangePosition {
  /** The registry revision, as a decimal string. */
  readonly revision: string;
  /**
   * Resume token: `changes({ from: token })` continues after this change, in any process. If a
   * revision has several changes, all but the last carry the previous token, so resuming may repeat
   * a change but never skips one.
   */
  readonly token: string;
}

interface SingleChange extends ChangePosition {
  /** The reason given by the client or the registry (`ttl_expired`, `checks_failed`, …), or ''. */
  readonly reason: string;
  /** The actor that made the change, if known. */
  readonly actor: string;
}

export type ServiceChange =
  /**
   * The complete list, which replaces any cached state. Sent first unless `from` is set, and
   * whenever the registry no longer has the changes needed to resume.
   */
  | (ChangePosition & { readonly kind: 'reset'; readonly instances: readonly Instance[] })
  /** An instance was added or updated. It may have any status. */
  | (SingleChange & { readonly kind: 'put'; readonly instance: Instance })
  | (SingleChange & {
      readonly kind: 'remove';
      readonly instance: Pick<Instance, 'namespace' | 'service' | 'id'>;
    });

export interface ChangesOptions {
  /** The token of the last processed change. Default: start with a `reset`. */
  readonly from?: string;
  /** Ends the iteration. */
  readonly signal?: AbortSignal;
}

export interface ServiceSelector {
  readonly namespace: string;
  readonly name: string;
  readonly tags: readonly string[];
}

/**
 * Ends when the signal is aborted or the client closes. Throws a ClientError if the token is
 * invalid or belongs to another service.
 * @internal
 */
export async function* streamChanges(
  api: RegistryApi,
  { namespace, name, tags }: ServiceSelector,
  { from = '', signal }: ChangesOptions,
  closed: AbortSignal,
): AsyncGenerator<ServiceChange, void, undefined> {
  const stop = new AbortController();
  const end = (): void => stop.abort();
  const signals = signal === undefined ? [closed] : [closed, signal];
  for (const one of signals) {
    if (one.aborted) return;
    one.addEventListener('abort', end, { once: true });
  }
  const selector = { namespace, services: [name], tags: [...tags] };
  const watchOptions = {
    selector,
    resumeToken: from,
    retryForever: true,
    signal: stop.signal,
    // The service's shared watch already reports rejections.
    onAuthFailure: () => undefined,
  };
  const buffer = new SnapshotBuffer<Change__Output>();
  let prevToken = from;
  const release = api.runtime.keepAlive?.();
  try {
    for await (const message of api.watch(watchOptions)) {
      const update = buffer.add(message);
      if (update === undefined) continue;
      if (update.isSnapshot) yield toReset(message, update.changes);
      else yield* singleChanges(message, prevToken);
      prevToken = message.resume_token;
    }
  } finally {
    for (const one of signals) one.removeEventListener('abort', end);
    end();
    release?.();
  }
}

const toReset = (
  { revision, resume_token: token }: WatchResponse__Output,
  chunks: readonly Change__Output[],
): ServiceChange => ({
  kind: 'reset',
  instances: chunks.flatMap(({ instance }) => (instance === null ? [] : [instanceFrom(instance)])),
  revision,
  token,
});

function* singleChanges(
  message: WatchResponse__Output,
  prevToken: string,
): Generator<ServiceChange> {
  const { revision, resume_token: last, changes } = message;
  for (const [position, { kind, instance: record, reason, actor }] of changes.entries()) {
    if (record === null) continue;
    const token = position === changes.length - 1 ? last : prevToken;
    const common = { revision, token, reason, actor };
    const { namespace, service, id, ...rest } = instanceFrom(record);
    const identity = { namespace, service, id };
    if (kind === 'REMOVE') yield { kind: 'remove', instance: identity, ...common };
    else if (kind === 'PUT') yield { kind: 'put', instance: { ...identity, ...rest }, ...common };
  }
}
