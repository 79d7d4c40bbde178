// Schedules the agent's updates of the registry: at once after a change, three times per TTL, and
// every second during an outage.
import { ClientError, runBounded } from '../../client/index.ts';
import type { SyncContext, SyncScope } from './service-sync.ts';

const CONCURRENCY = 16;
const RETRY_MS = 1000;
/** Every sixth renewal also repeats the passing results. */
const RENEWALS_PER_FULL_SYNC = 6;

export async function forEach<T>(
  items: Iterable<T>,
  work: (item: T) => Promise<void>,
): Promise<void> {
  const failure = await runBounded([...items], CONCURRENCY, work);
  if (failure !== undefined) throw failure;
}

export class SyncLoop {
  readonly #context: SyncContext;
  #wake = new AbortController();
  #renewals = 0;
  #renewAtMs = 0;
  /** The status of the last error that was logged; undefined while calls succeed. */
  #problem: string | undefined;

  constructor(context: SyncContext) {
    this.#context = context;
  }

  /** Whether the previous iteration failed. */
  get hasFailed(): boolean {
    return this.#problem !== undefined;
  }

  get isRenewalDue(): boolean {
    return this.#context.client.runtime.now() >= this.#renewAtMs;
  }

  wake(): void {
    this.#wake.abort();
  }

  renewNow(): void {
    this.#renewAtMs = 0;
  }

  /** What to send now. Each iteration must call it, because it schedules the next renewal. */
  nextScope(ttlMs: number): SyncScope {
    let scope: SyncScope = 'changes';
    if (this.isRenewalDue) {
      this.#renewAtMs = this.#context.client.runtime.now() + ttlMs / 3;
      scope = ++this.#renewals % RENEWALS_PER_FULL_SYNC === 0 ? 'all' : 'renewal';
    }
    // The outage may have been a restore.
    return this.hasFailed ? 'all' : scope;
  }

  /** Repeats the steps until stopped. One that fails does not prevent the others. */
  async run(
    steps: readonly (() => Promise<void>)[],
    stop: AbortSignal,
    isFatal: (rejection: ClientError) => boolean,
  ): Promise<void> {
    const { runtime, nodes } = this.#context.client;
    stop.addEventListener('abort', () => this.wake());
    while (!stop.aborted) {
      this.#wake = new AbortController();
      const errors: ClientError[] = [];
      for (const step of steps) {
        await step().catch((error: unknown) => {
          if (!(error instanceof ClientError) || (error.fate === 'final' && isFatal(error)))
            throw error;
          errors.push(error);
        });
      }
      nodes.followMembers();
      this.#logChange(errors[0]);
      const mayRetry = errors.some(({ fate }) => fate !== 'final');
      const pauseMs = mayRetry ? RETRY_MS : Math.max(0, this.#renewAtMs - runtime.now());
      await runtime.sleep(pauseMs, this.#wake.signal);
    }
  }

  #logChange(error: ClientError | undefined): void {
    if (error?.status === this.#problem) return;
    const { log } = this.#context;
    if (error === undefined) log('info', 'synced', 'the registry is up to date again');
    else log('warn', 'sync-failed', `cannot update the registry, retrying: ${error.message}`);
    this.#problem = error?.status;
  }
}
