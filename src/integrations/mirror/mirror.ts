// Runs a mirror process: a standby until it gets the lease, then the active mirror.
import { ClientError, isExpired } from '../../client/index.ts';
import {
  leaseId,
  MIRROR_SERVICE,
  statusMetadata,
} from '../../shared/model/mirror/mirror-status.ts';
import { ActiveMirror } from './active-mirror.ts';
import { activeStatus, MirrorLease, readLease } from './lease.ts';
import type { MirrorOptions } from './options.ts';
import { SourceError } from './source.ts';
import { initialStatus } from './status-reporter.ts';

const POLL_MS = 500;
/**
 * A standby replaces a mirror that cannot reach the source if its own probes succeed this many
 * times in a row, which gives the active mirror time to recover from a shared outage.
 */
const PROBES_BEFORE_TAKEOVER = 6;

/**
 * Runs until the signal is aborted, and leaves the records in place. Rejects only at the start, if
 * either cluster rejects the credentials or the request; later errors are retried.
 */
export async function runMirror(options: MirrorOptions, signal: AbortSignal): Promise<void> {
  const { source, log } = options;
  await checkSource(options, signal);
  const standby = new Standby(options);
  while (!signal.aborted) {
    const lease = await standby.waitForLease(signal);
    if (lease === undefined) return;
    log('info', 'active', `active: mirroring ${source.description}`);
    try {
      await new ActiveMirror(options, lease).run(signal);
    } finally {
      await lease.release();
    }
    if (!signal.aborted) log('warn', 'deposed', 'no longer active: the lease was lost');
  }
}

/** A standby does not use the source, so a wrong token would go unnoticed until its takeover. */
async function checkSource({ source, log }: MirrorOptions, signal: AbortSignal): Promise<void> {
  try {
    await source.probe(signal);
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    if (error.fate === 'final') throw new SourceError(error.message);
    if (!signal.aborted) log('warn', 'source', `the source is unavailable: ${error.message}`);
  }
}

class Standby {
  readonly #options: MirrorOptions;
  #isStarting = true;
  #successfulProbes = 0;
  #lastLogged = '';

  constructor(options: MirrorOptions) {
    this.#options = options;
  }

  /** Returns undefined if the signal is aborted first. */
  async waitForLease(signal: AbortSignal): Promise<MirrorLease | undefined> {
    const lease = new MirrorLease(this.#options);
    this.#lastLogged = '';
    this.#successfulProbes = 0;
    while (!signal.aborted) {
      try {
        const isAcquired = await this.#tryAcquire(lease, signal);
        this.#isStarting = false;
        if (isAcquired) return lease;
      } catch (error) {
        const isFatal =
          !(error instanceof ClientError) || (this.#isStarting && error.fate === 'final');
        if (isFatal) throw error;
        if (signal.aborted) break;
        this.#logOnce('warn', 'registry', `local cluster: ${error.message}; retrying`);
      }
      await this.#options.client.runtime.sleep(POLL_MS, signal);
    }
    return undefined;
  }

  async #tryAcquire(lease: MirrorLease, signal: AbortSignal): Promise<boolean> {
    const { client, name, process } = this.#options;
    const holder = await readLease(client, name, { signal });
    const acquire = () =>
      lease.acquire(statusMetadata(initialStatus(this.#options)), holder?.generation, { signal });
    if (holder === undefined) return acquire();
    if (holder.service_name !== MIRROR_SERVICE) {
      const owner = `${leaseId(name)} is an instance of ${holder.service_name}`;
      const remedy = 'deregister it, or rename the mirror';
      throw new ClientError(`${owner}: ${remedy}`, { fate: 'final', status: 'ALREADY_EXISTS' });
    }
    const status = activeStatus(holder, client.runtime.unixNow());
    // This process is the holder if the response to one of its writes was lost.
    if (isExpired(holder) || status?.process === process) return acquire();
    this.#logOnce('info', 'standby', `standby: ${status?.process ?? 'another process'} is active`);
    const isCutOff = status?.state === 'disconnected' || status?.state === 'stale';
    const isBetter = isCutOff && (await this.#reachesSource(signal));
    this.#successfulProbes = isBetter ? this.#successfulProbes + 1 : 0;
    return this.#successfulProbes >= PROBES_BEFORE_TAKEOVER && acquire();
  }

  async #reachesSource(signal: AbortSignal): Promise<boolean> {
    try {
      await this.#options.source.probe(signal);
      return true;
    } catch (error) {
      if (error instanceof ClientError) return false;
      throw error;
    }
  }

  #logOnce(level: 'info' | 'warn', event: string, text: string): void {
    if (event !== this.#lastLogged) this.#options.log(level, event, text);
    this.#lastLogged = event;
  }
}
