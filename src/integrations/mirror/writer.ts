// Applies a mirror's writes to the local cluster. No call starts or is retried after the lease may
// have expired, and a write names the generation that it expects wherever the API allows it.
import {
  type CallContext,
  ClientError,
  type RegistryClient,
  isConflict,
  type Lease,
} from '../../client/index.ts';
import type { Drains } from './drains.ts';
import { encodeBatch, serviceOf, toInstance } from './record-body.ts';
import { isInSync, isWithdrawal, ownRecord, type RecordTable, type Write } from './record-table.ts';
import { forEachConcurrently } from './tasks.ts';

export interface WriterOptions {
  readonly client: RegistryClient;
  readonly name: string;
  /** See TableOptions. */
  readonly origin?: string;
  readonly lease: Lease;
  readonly table: RecordTable;
  readonly drains: Drains;
  readonly requestId: () => string;
}

type Registration = Extract<Write, { readonly kind: 'register' }>;
type Update = Exclude<Write, Registration>;

const BATCH_RECORDS = 1000;
/** Leaves half of a batch's limit for the ids. A batch that is rejected is split. */
const BATCH_BYTES = 512 << 10;
const CONCURRENT_BATCHES = 4;
const CONCURRENT_UPDATES = 64;
const BEATS_PER_CALL = 5000;
/** Bounds how long a registration that keeps failing delays withdrawals. */
const MAX_DEFERRED_ROUNDS = 3;

export class Writer {
  readonly #options: WriterOptions;
  readonly #calls = new Set<AbortController>();
  /** The services that this round may not register, with the error. */
  readonly #denied = new Map<string, string>();
  /** Set to the error once this round has found no capacity for a single addition. */
  #fullMessage: string | undefined;
  /** The last error of this round. */
  #failure: ClientError | undefined;
  /** True if a write of this round has failed, and may succeed in the next. */
  #hasTransientFailure = false;
  /** The consecutive rounds in which that applied to a registration or a restoration. */
  #failedRounds = 0;
  #isClosed = false;

  constructor(options: WriterOptions) {
    this.#options = options;
  }

  /**
   * Applies one round of writes, withdrawals last, so that a replacement never empties a service.
   * Failed writes are marked again. Returns the last error.
   */
  async apply(writes: readonly Write[]): Promise<ClientError | undefined> {
    this.#denied.clear();
    this.#fullMessage = undefined;
    this.#failure = undefined;
    this.#hasTransientFailure = false;
    const registrations = writes.filter((write) => write.kind === 'register');
    // A batch cannot be conditional.
    const [batches, concurrency] = this.#options.origin
      ? [registrations.map((write) => [write]), CONCURRENT_UPDATES]
      : [batchesOf(registrations), CONCURRENT_BATCHES];
    const updates = writes.filter((write) => write.kind !== 'register');
    const update = (write: Update) => this.#attempt([write], () => this.#update(write));
    await forEachConcurrently(batches, concurrency, (batch) => this.#register(batch));
    const restorations = updates.filter((write) => !isWithdrawal(write));
    await forEachConcurrently(restorations, CONCURRENT_UPDATES, update);
    const withdrawals = updates.filter(isWithdrawal);
    this.#failedRounds = this.#hasTransientFailure ? this.#failedRounds + 1 : 0;
    if (this.#failedRounds > 0 && this.#failedRounds <= MAX_DEFERRED_ROUNDS) {
      for (const { entry } of withdrawals) this.#options.table.mark(entry);
    } else await forEachConcurrently(withdrawals, CONCURRENT_UPDATES, update);
    return this.#failure;
  }

  /** Renews the records that equal the source's. Rejects with a ClientError. */
  async renew(): Promise<void> {
    const { client, table } = this.#options;
    const entries = [...table.entries()];
    for (let from = 0; from < entries.length; from += BEATS_PER_CALL) {
      const current = entries.slice(from, from + BEATS_PER_CALL).filter(isInSync);
      const beats = current.map((entry) => ({
        namespace: entry.namespace,
        instance_id: entry.id,
        generation: ownRecord(entry)?.generation ?? 0,
      }));
      if (beats.length === 0) continue;
      const response = await this.#call((context) => client.heartbeat({ beats }, context));
      // The local watch reports fenced records, but a merged message omits a record that was
      // created and removed within it.
      const unknown = new Set(
        response.failures.filter(({ reason }) => reason === 'UNKNOWN').map(keyOfBeat),
      );
      if (unknown.size === 0) continue;
      for (const [at, entry] of current.entries()) {
        const beat = beats[at];
        if (beat === undefined || ownRecord(entry)?.generation !== beat.generation) continue;
        if (unknown.has(keyOfBeat(beat)))
          table.observe(entry, Number(response.revision), undefined);
      }
    }
  }

  close(): void {
    this.#isClosed = true;
    for (const controller of this.#calls) controller.abort();
  }

  async #call<T>(call: (context: CallContext) => Promise<T>): Promise<T> {
    const timeoutMs = this.#options.lease.remainingMs;
    if (this.#isClosed || timeoutMs === 0) {
      throw new ClientError('the lease has ended', { fate: 'retry', status: 'CANCELLED' });
    }
    const controller = new AbortController();
    this.#calls.add(controller);
    try {
      return await call({ signal: controller.signal, timeoutMs });
    } finally {
      this.#calls.delete(controller);
    }
  }

  async #attempt(writes: readonly Write[], work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      // The local watch reports the conflicting change, which marks the entry.
      if (isConflict(error)) return;
      this.#failure = error;
      this.#hasTransientFailure ||= error.fate !== 'final';
      for (const { entry } of writes) this.#options.table.mark(entry);
    }
  }

  #register(batch: readonly Registration[]): Promise<void> {
    const allowed = batch.filter((write) => {
      const denial = this.#denied.size === 0 ? undefined : this.#denied.get(scopeOf(write));
      const reason = denial ?? (write.actual === undefined ? this.#fullMessage : undefined);
      if (reason !== undefined) this.#skip(write, reason);
      return reason === undefined;
    });
    return this.#attempt(allowed, async () => {
      try {
        await this.#send(allowed);
      } catch (error) {
        if (!(error instanceof ClientError)) throw error;
        await this.#isolateRejected(allowed, error);
      }
    });
  }

  async #send(batch: readonly Registration[]): Promise<void> {
    const { client, name, table, requestId } = this.#options;
    const [first] = batch;
    if (first === undefined) return;
    const { revision, generations } = await this.#call(async (context) => {
      if (batch.length > 1)
        return client.registerEncoded(encodeBatch(name, batch, requestId()), context);
      const { actual } = first;
      const condition = actual ? { if_generation: actual.generation } : { if_absent: true };
      const request = { instance: toInstance(name, first), ...condition, request_id: requestId() };
      const response = await client.register(request, context);
      return { revision: response.revision, generations: [response.generation] };
    });
    for (const [at, { entry, desired }] of batch.entries()) {
      const { body, lifecycle } = desired;
      table.observe(entry, Number(revision), {
        body,
        lifecycle,
        generation: Number(generations[at]),
      });
    }
  }

  /** Skips the records that caused the error and registers the others. Rethrows other errors. */
  async #isolateRejected(batch: readonly Registration[], error: ClientError): Promise<void> {
    const { status, message, condition, permission, resource } = error;
    const isFull = condition === 'instance_limit';
    // An id has moved to another service, which only a single, conditional registration may do.
    const hasMove = status === 'ALREADY_EXISTS' && batch.length > 1;
    const isRejected = status === 'INVALID_ARGUMENT' || status === 'PERMISSION_DENIED';
    if (!isFull && !hasMove && !isRejected) throw error;
    const [only] = batch;
    if (batch.length === 1 && only !== undefined) {
      if (isFull) this.#fullMessage = message;
      if (permission === 'register' && resource === scopeOf(only))
        this.#denied.set(resource, message);
      return this.#skip(only, message.replace(/^instance[.:] ?/, ''));
    }
    const half = Math.ceil(batch.length / 2);
    await this.#register(batch.slice(0, half));
    await this.#register(batch.slice(half));
  }

  #skip({ entry, desired }: Registration, reason: string): void {
    // A newer version of the record is already marked, and may be valid.
    if (entry.desired === desired) this.#options.table.skip(entry, reason);
  }

  async #update(write: Update): Promise<void> {
    const { client, name, lease, table, drains, requestId } = this.#options;
    const { entry, actual } = write;
    const request = {
      namespace: entry.namespace,
      instance_id: entry.id,
      generation: actual.generation,
      reason: `mirrored from ${name}`,
      request_id: requestId(),
    };
    const lifecycle = write.kind === 'status' ? write.lifecycle : undefined;
    const status = lifecycle === 'SERVING' ? 'HEALTHY' : lifecycle;
    const send = (extra: object, context: CallContext) =>
      status === undefined
        ? client.deregister({ ...request, ...extra }, context)
        : client.setStatus({ ...request, status, ...extra }, context);
    // A separate call waits for the drain, so that later changes are not delayed.
    const startDrain = (): void => {
      if (isWithdrawal(write)) drains.start(entry, (drain, context) => send({ drain }, context));
    };
    const { revision } = await this.#call((context) => send({}, context)).catch(
      (error: unknown) => {
        // If the write was applied, the next round has no withdrawal that could start the drain.
        const isUnknown = error instanceof ClientError && error.fate === 'unknown';
        if (isUnknown && !this.#isClosed && lease.remainingMs > 0) startDrain();
        throw error;
      },
    );
    startDrain();
    table.observe(entry, Number(revision), lifecycle && { ...actual, lifecycle });
  }
}

const keyOfBeat = (beat: { readonly namespace: string; readonly instance_id: string }): string =>
  `${beat.namespace}/${beat.instance_id}`;

const scopeOf = ({ entry, desired }: Registration): string =>
  `${entry.namespace}/${serviceOf(desired.body)}`;

function batchesOf(writes: readonly Registration[]): readonly (readonly Registration[])[] {
  const batches: Registration[][] = [];
  let length = 0;
  for (const write of writes) {
    const batch = batches.at(-1);
    length += write.desired.body.length;
    if (batch !== undefined && batch.length < BATCH_RECORDS && length <= BATCH_BYTES) {
      batch.push(write);
    } else {
      batches.push([write]);
      length = write.desired.body.length;
    }
  }
  return batches;
}
