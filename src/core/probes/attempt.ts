// One probe in flight, from name resolution to its outcome. The first outcome wins; later events
// are ignored.
import { isSelfConnection } from '../../shared/net/sockets/self-connection.ts';
import type { Clock } from '../ports/ports.ts';
import type { ProbeOutcome } from '../ports/prober.ts';
import { classifyError } from './failure-messages.ts';
import type { Exchange, Redirect } from './exchange.ts';

/**
 * If the timeout fires more than this late, this process stalled and may have missed the response,
 * so the probe is inconclusive.
 */
const LATE_MS = 100;

/** With a redirect, the outcome is a failure that applies if the redirect is not followed. */
export interface AttemptOutcome extends ProbeOutcome {
  readonly redirect?: Redirect;
}

export class Attempt {
  readonly #clock: Clock;
  readonly #timeoutMs: number;
  readonly #dueMs: number;
  readonly #cancelTimer: () => void;
  readonly #outcome: PromiseWithResolvers<AttemptOutcome> = Promise.withResolvers();
  #exchange: Exchange | undefined;
  /** The TCP connection was established. */
  #isReached = false;
  #address = '';
  #isDone = false;
  /** A failure whose body is still being read. It replaces any later outcome, such as a timeout. */
  #failure: AttemptOutcome | undefined;

  constructor(clock: Clock, timeoutMs: number, startMs = clock.now()) {
    this.#clock = clock;
    this.#timeoutMs = timeoutMs;
    this.#dueMs = startMs + timeoutMs;
    const leftMs = Math.max(0, Math.ceil(this.#dueMs - clock.now()));
    this.#cancelTimer = clock.after(leftMs, () => this.#timeOut());
  }

  /** The IP address that accepted the connection; '' until then. */
  get address(): string {
    return this.#address;
  }

  get outcome(): Promise<AttemptOutcome> {
    return this.#outcome.promise;
  }

  /**
   * Fails the probe without connecting, as for a denied address. It counts as `reached`, so that
   * the failure is not mistaken for a network partition.
   */
  reject(output: string): void {
    this.#end({ result: 'failed', output, reached: true });
  }

  begin(open: (leftMs: number) => Exchange): void {
    if (this.#isDone) return;
    try {
      const exchange = open(Math.max(1, Math.round(this.#dueMs - this.#clock.now())));
      this.#exchange = exchange;
      exchange.socket.on('error', (error) => this.fail(error));
      exchange.socket.once('connect', () => {
        if (isSelfConnection(exchange.socket)) this.fail(selfConnectionError());
        this.#isReached = true;
        this.#address = exchange.socket.remoteAddress ?? '';
      });
      exchange.start({
        responded: (passed, output) =>
          this.#end({ result: passed ? 'passed' : 'failed', output, reached: true }),
        warned: (output) => this.#end({ result: 'warning', output, reached: true }),
        failing: (output, body) => {
          this.#failure = { result: 'failed', output, reached: true, ...(body !== '' && { body }) };
        },
        redirected: (redirect) =>
          this.#end({ result: 'failed', output: String(redirect.status), reached: true, redirect }),
        failed: (error) => this.fail(error),
      });
    } catch (error) {
      this.fail(error);
    }
  }

  fail(error: unknown): void {
    const { message: output, isLocalFault, isReachable, ...refusal } = classifyError(error);
    const reached = this.#isReached || isReachable;
    this.#end({ result: isLocalFault ? 'unknown' : 'failed', output, reached, ...refusal });
  }

  #timeOut(): void {
    const isLate = this.#clock.now() > this.#dueMs + LATE_MS;
    const output = `timed out after ${this.#timeoutMs} ms`;
    // Deferred, so that data that has already arrived is read first.
    this.#clock.defer(() =>
      this.#end({ result: isLate ? 'unknown' : 'failed', output, reached: this.#isReached }),
    );
  }

  #end(outcome: AttemptOutcome): void {
    if (this.#isDone) return;
    this.#isDone = true;
    this.#cancelTimer();
    this.#exchange?.finish(Math.max(0, Math.round(this.#dueMs - this.#clock.now())));
    this.#outcome.resolve(this.#failure ?? outcome);
  }
}

/**
 * A TCP connection to an unused local port can connect to itself, which means that nothing listens
 * there.
 */
const selfConnectionError = (): Error =>
  Object.assign(new Error('connected to itself'), { code: 'ECONNREFUSED' });
