// The interface between the mirror engine and a source of instances. A source delivers a full
// snapshot, incremental changes and proof of freshness.
import { ClientError, type InstancesInUse } from '../../client/index.ts';
import type { FieldName } from '../../shared/model/instance/instance-fields.ts';
import type { Instance__Output } from '../../shared/schema/gen/rollcall/v1/Instance.ts';
import type { WatchResponse__Output } from '../../shared/schema/gen/rollcall/v1/WatchResponse.ts';

export type Lifecycle = 'SERVING' | 'STARTING' | 'DRAINING';

type Mirrored = {
  readonly [Name in Exclude<FieldName<{ isMirrored: true }>, 'namespace'>]: Readonly<
    Instance__Output[Name]
  >;
};

/** The effective values of the mirrored fields. A source may omit those that have a level. */
export type RecordFields = Omit<Mirrored, FieldName<{ level: number }>> &
  Partial<Mirrored> &
  OwnFields;

interface OwnFields {
  /** The local name of the service. */
  readonly service_name: string;
  /** Only permanent records keep this field and `checks`. */
  readonly origin?: RecordOrigin | null;
  /** Registered as reported checks without a TTL. */
  readonly checks?: readonly { readonly name: string; readonly initial_status: string }[];
}

interface RecordOrigin {
  readonly source: string;
  readonly agent: string;
  readonly details: string;
}

export interface SourceRecord {
  readonly namespace: string;
  /** The id in the source: any text that is unique in the namespace. */
  readonly id: string;
  readonly lifecycle: Lifecycle;
  readonly fields: RecordFields;
  /** A local registration has taken the place of this record, which therefore must not exist. */
  readonly isReplaced?: boolean;
}

/** Calls made in one event loop iteration are applied together, additions before removals. */
export interface SourceSink {
  /** Starts a full snapshot, and abandons an incomplete one. */
  beginSnapshot(): void;
  put(record: SourceRecord): void;
  remove(namespace: string, id: string): void;
  /** Removes the records that were not put since `beginSnapshot`. */
  endSnapshot(): void;
  /**
   * Proves freshness: everything that the source had committed at the monotonic time `asOfMs` has
   * been delivered. Only this renews the TTL of the records.
   */
  markCurrentAsOf(asOfMs: number): void;
  /** Reports the outcome of a request to the source: its duration, or why it failed. */
  reportProbe(outcome: { readonly roundTripMs: number } | { readonly problem: string }): void;
  /** The source ids of instances that left rotation, but that local clients may still call. */
  readonly inUse: InstancesInUse;
}

export interface MirrorSource {
  /** The kind and address, for display. */
  readonly description: string;
  /** Rejects with a ClientError unless the source can serve current data now. */
  probe(signal: AbortSignal): Promise<void>;
  /**
   * Delivers a current snapshot and then changes, and retries after any failure, until the signal
   * is aborted.
   */
  follow(sink: SourceSink, signal: AbortSignal): Promise<void>;
  /** Receives the watch of all local instances, before the mirror acts on the message. */
  observeLocal?(message: WatchResponse__Output): void;
  /** A new local watch is about to start, so its earlier messages are outdated. */
  forgetLocal?(): void;
  /** False for a local service that `--only` excludes. Its removal is never held back. */
  selects?(namespace: string, service: string): boolean;
  /** True if the source has reported that permissions may hide instances of this local service. */
  mayHide?(service: string): boolean;
  /** No removal in the source waits for `inUse`, so local drains are not awaited. */
  readonly hasNoDrains?: boolean;
  /** Why the source itself leaves out instances, by any key. */
  readonly skipped?: ReadonlyMap<string, string>;
  /** Those of `skipped` that need an operator's action now. The status shows them first. */
  readonly actionable?: ReadonlySet<string>;
  /** The first writes to the source are still in flight, so the mirror is `syncing`. */
  readonly isStarting?: boolean;
  /** One of `skipped`: something that the source denies, so the mirror is `lagging`. Else ''. */
  readonly denial?: string;
}

/** A failure of the source, as opposed to one of the local cluster. */
export class SourceError extends Error {
  override readonly name = 'SourceError';
}

/** Rethrows the error of a request to the source. */
export function asSourceError(error: unknown): never {
  throw error instanceof ClientError ? new SourceError(error.message) : error;
}
