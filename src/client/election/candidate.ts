// A candidate for the one active instance of a service: a standby until it has the lease, then its
// holder, and then the last standby in line.
import { instanceAddress } from '../../shared/net/address/address.ts';
import {
  activeId,
  CAMPAIGN_KEY,
  READS_CODES_KEY,
  STANDBY_KEY,
  successors,
} from '../../shared/model/election/election.ts';
import { ClientError } from '../core/errors/client-error.ts';
import { Registrar } from '../registration/registrar.ts';
import { ElectionView } from './election-view.ts';
import { type ElectionState, type Failure, Holder, type HolderOptions } from './holder.ts';
import { isExpired, Lease, type LeaseSpec } from './lease.ts';
import { outsiderWarning } from './warnings.ts';

/** Each standby campaigns this long after the one before it. */
const STAGGER_MS = 200;
const RETRY_MS = 1000;
/**
 * A lease with checks that looks expired is replaced after this time, in which a live holder with a
 * failing check resigns.
 */
const LAST_RESORT_MS = 2000;
/** The default time for the first pass of a check. It doubles each time that it was too short. */
const STARTUP_MS = 30_000;
const MAX_STARTUP_MS = 32 * STARTUP_MS;
/** A former holder waits before it campaigns, twice as long after each failure in a row. */
const MIN_BACKOFF_MS = 1000;
const MAX_BACKOFF_MS = 30_000;
const LEAVE_TIMEOUT_MS = 2000;

export interface CandidateOptions extends Omit<HolderOptions, 'startupMs'> {
  /** Its id is that of the standby. */
  readonly instance: LeaseSpec;
  /** How long a check that has never passed may fail. Default: see `STARTUP_MS`. */
  readonly startupMs?: number | undefined;
  /** Ends the candidacy after a failure, instead of standing by. */
  readonly once?: boolean;
  /** Called after the release. `count` includes the failures that came shortly before. */
  readonly onFailure: (failure: Failure, count: number) => void;
  readonly warn: (problem: 'outsider', message: string) => void;
}

/**
 * Resolves once `stop` is aborted and the work has ended. Rejects if the work does, or if the
 * registry finds the request invalid or rejects the first call. Other errors are retried.
 */
export const runCandidate = (options: CandidateOptions, stop: AbortSignal): Promise<void> =>
  new Candidate(options).run(stop);

class Candidate {
  readonly #options: CandidateOptions;
  readonly #view: ElectionView;
  readonly #registrar: Registrar;
  readonly #stop = new AbortController();
  /** Aborted to remove the record of the standby. */
  #inLine = new AbortController();
  #standby: Promise<void> = Promise.resolve();
  #hasJoined = false;
  #holder: Holder | undefined;
  #failure: ClientError | undefined;
  #lastMessage = '';
  #lastOutsider: string | undefined;
  #startupMs = STARTUP_MS;

  constructor(options: CandidateOptions) {
    const { api, instance, newRequestId } = options;
    const report = (state: ElectionState, message: string): void => {
      if (message !== this.#lastMessage) options.report(state, message);
      this.#lastMessage = message;
    };
    this.#options = { ...options, report };
    this.#view = new ElectionView(instance.service_name ?? '', api.runtime);
    this.#registrar = new Registrar({
      client: api,
      newRequestId,
      isOwn: () => true,
      report: (event) => event.kind === 'outage' && this.#onError(event.error),
    });
  }

  async run(stop: AbortSignal): Promise<void> {
    if (stop.aborted) return;
    const { runtime } = this.#options.api;
    const ended = new AbortController();
    const onStop = (): void => this.#shutDown();
    stop.addEventListener('abort', onStop);
    void this.#watch(ended.signal);
    try {
      await this.#joinLine();
      for (let failures = 0; ;) {
        const lease = await this.#campaign();
        if (lease === undefined) break;
        const startMs = runtime.now();
        const { failure } = await this.#hold(lease);
        if (failure === undefined || runtime.now() - startMs >= MAX_BACKOFF_MS) failures = 0;
        if (failure !== undefined) this.#options.onFailure(failure, ++failures);
        if (failure?.kind === 'startup')
          this.#startupMs = Math.min(2 * this.#startupMs, MAX_STARTUP_MS);
        const backoffMs = MIN_BACKOFF_MS * 2 ** Math.max(0, failures - 1);
        await runtime.sleep(Math.min(backoffMs, MAX_BACKOFF_MS), this.#stop.signal);
      }
    } finally {
      stop.removeEventListener('abort', onStop);
      this.#shutDown();
      ended.abort();
      await this.#standby;
    }
    if (this.#failure !== undefined) throw this.#failure;
  }

  #shutDown(failure?: ClientError): void {
    this.#failure ??= failure;
    this.#stop.abort();
    this.#inLine.abort();
    this.#holder?.resign('the process is stopping');
  }

  #onError(error: unknown): void {
    if (!(error instanceof ClientError)) throw error;
    if (this.#stop.signal.aborted) return;
    if (error.status === 'INVALID_ARGUMENT' || (error.fate === 'final' && !this.#hasJoined))
      this.#shutDown(error);
    else this.#options.report('error', `${error.message}; retrying`);
  }

  async #watch(signal: AbortSignal): Promise<void> {
    const { api, instance } = this.#options;
    const selector = {
      namespace: instance.namespace ?? '',
      services: [instance.service_name ?? ''],
    };
    for (; !signal.aborted; await api.runtime.sleep(RETRY_MS, signal)) {
      try {
        for await (const message of api.watch({
          selector,
          resumeToken: '',
          signal,
          retryForever: true,
        })) {
          this.#view.apply(message);
          if (!message.more) this.#warnOfOutsider();
        }
      } catch (error) {
        this.#onError(error);
      }
    }
  }

  #warnOfOutsider(): void {
    const warning = outsiderWarning(this.#view);
    if (warning && warning !== this.#lastOutsider) this.#options.warn('outsider', warning);
    this.#lastOutsider = warning;
  }

  /** Resolves once the standby is registered, or has been stopped. */
  #joinLine(): Promise<void> {
    if (this.#stop.signal.aborted) return Promise.resolve();
    this.#inLine = new AbortController();
    const { signal } = this.#inLine;
    return new Promise((resolve) => {
      this.#standby = this.#standby.then(() => this.#standBy(signal, resolve)).finally(resolve);
    });
  }

  async #standBy(signal: AbortSignal, onJoined: () => void): Promise<void> {
    const { api, instance } = this.#options;
    const { instance_id: id } = instance;
    const metadata = { ...instance.metadata, [STANDBY_KEY]: id };
    const record: LeaseSpec = {
      ...instance,
      metadata,
      lifecycle: 'STARTING',
      checks: [],
      deregister_after_ms: 0,
    };
    for (; !signal.aborted; await api.runtime.sleep(RETRY_MS, signal)) {
      try {
        const marked = { ...record, metadata: { ...metadata, [READS_CODES_KEY]: '1' } };
        await this.#registrar.register([marked], signal).catch((error: unknown) => {
          // The key is optional, and the metadata may be at its limit.
          if (!(error instanceof ClientError) || error.status !== 'INVALID_ARGUMENT') throw error;
          return this.#registrar.register([record], signal);
        });
        this.#hasJoined = true;
        onJoined();
        if ((await this.#registrar.renew(signal)) === 'stopped') break;
        const problem = `another process has registered ${id}: give each candidate its own id`;
        this.#shutDown(new ClientError(problem, { fate: 'final', status: 'ALREADY_EXISTS' }));
      } catch (error) {
        this.#onError(error);
      }
    }
    await this.#registrar
      .deregister({ timeoutMs: LEAVE_TIMEOUT_MS })
      .catch((error: unknown) => this.#onError(error));
  }

  /** Resolves with undefined if stopped first. */
  async #campaign(): Promise<Lease | undefined> {
    const { api, instance, newRequestId, report } = this.#options;
    const { signal } = this.#stop;
    const id = activeId(instance.service_name ?? '');
    const lease = new Lease(
      api,
      { ...instance, instance_id: id, lifecycle: 'STARTING' },
      newRequestId,
      { selfRegistered: true },
    );
    const campaign = newRequestId();
    for (let conflicts = 0; !signal.aborted;) {
      await this.#awaitTurn(campaign);
      if (signal.aborted) break;
      try {
        const replaced = this.#view.lease?.generation;
        if (await lease.acquire({ [CAMPAIGN_KEY]: campaign }, replaced, { stopRetries: signal }))
          return lease;
        conflicts = this.#view.lease === undefined ? conflicts + 1 : 0;
        if (conflicts > 5)
          report('error', `${id} is in use, possibly by another service: see rollcall get ${id}`);
      } catch (error) {
        this.#onError(error);
      }
      await this.#view.changed(RETRY_MS, signal);
    }
    return undefined;
  }

  /** Waits until the lease is vacant, and the older standbys have had their turn. */
  async #awaitTurn(campaign: string): Promise<void> {
    const { api, instance, report } = this.#options;
    const { signal } = this.#stop;
    let vacantSinceMs = Number.POSITIVE_INFINITY;
    while (!signal.aborted) {
      const { lease, records } = this.#view;
      // The response to an attempt of this campaign was lost.
      if (lease?.metadata[CAMPAIGN_KEY] === campaign) return;
      const nowMs = api.runtime.now();
      const isVacant = lease === undefined || isExpired(lease);
      vacantSinceMs = isVacant ? Math.min(vacantSinceMs, nowMs) : Number.POSITIVE_INFINITY;
      const rank = successors(records.values()).findIndex(
        (one) => one.instance_id === instance.instance_id,
      );
      const delayMs = rank * STAGGER_MS + (lease?.checks.length ? LAST_RESORT_MS : 0);
      const waitMs = rank < 0 ? Infinity : vacantSinceMs + delayMs - nowMs;
      if (waitMs <= 0) return;
      const own = records.get(instance.instance_id);
      // An operator's set-status must not send requests to a program that is not running.
      if (own?.lifecycle === 'SERVING')
        await this.#registrar
          .setLifecycle(instance, 'STARTING', signal)
          .catch((error: unknown) => this.#onError(error));
      // After an outage, a new leader would keep the unreleased lease for another TTL.
      if (lease && lease.generation === this.#holder?.token) void this.#holder.release();
      else if (own?.maintenance) report('standby', 'standby: in maintenance mode');
      else if (!isVacant) report('standby', `standby: ${instanceAddress(lease)} is active`);
      await this.#view.changed(Math.min(waitMs, RETRY_MS), signal);
    }
  }

  async #hold(lease: Lease): Promise<Holder> {
    const { api, report, startupMs = this.#startupMs } = this.#options;
    const holder = new Holder({ ...this.#options, startupMs }, lease, this.#view);
    this.#holder = holder;
    this.#inLine.abort();
    const joined = new AbortController();
    holder.resigning.addEventListener('abort', () => {
      if (this.#options.once && holder.failure) this.#shutDown();
      void this.#joinLine().then(() => joined.abort());
    });
    if (this.#stop.signal.aborted) this.#shutDown();
    try {
      await holder.run();
      return holder;
    } catch (error) {
      this.#shutDown();
      throw error;
    } finally {
      // Host maintenance must find the standby once the lease has left the host.
      await api.runtime.sleep(STAGGER_MS, joined.signal);
      const error = await holder.release();
      if (error) report('error', `the lease was not released, and will expire: ${error.message}`);
    }
  }
}
