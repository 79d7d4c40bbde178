// The callers of one cell. Each sends POSTs in a loop, and never retries.
import type { LookupFunction } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { Agent, request } from 'undici';
import { messageOf } from '../../../../src/shared/lib/errors.ts';
import { pollUntil } from '../../../support/poll.ts';
import type { Driver } from '../../interop/clients/driver.ts';

const PATH = '/work-50';
const PAUSE_MS = 20;
const TIMEOUT_MS = 90_000;
/** How many further results show that a change has ended. */
const SETTLED = 5;

type Send = () => Promise<void>;

export interface Result {
  readonly requests: number;
  readonly failures: readonly string[];
  /** The longest time between two responses, less the usual one. */
  readonly gapMs: number;
}

function expectOk(status: number, body: string): void {
  if (status !== 200) throw new Error(`${status} ${body}`);
}

/** `lookup` replaces the system's resolver. */
export function httpCaller(origin: string, isPooled: boolean, lookup?: LookupFunction): Send {
  const dispatcher = new Agent({ pipelining: isPooled ? 1 : 0, connect: lookup ? { lookup } : {} });
  return async () => {
    const signal = AbortSignal.timeout(TIMEOUT_MS);
    const response = await request(origin + PATH, {
      method: 'POST',
      body: 'x',
      dispatcher,
      signal,
    });
    expectOk(response.statusCode, await response.body.text());
  };
}

export const libraryCaller =
  (driver: Driver, service: string): Send =>
  async () => {
    const { status, body } = await driver.send('call', { service, method: 'POST', path: PATH });
    expectOk(status, body);
  };

interface Outcome {
  readonly atMs: number;
  readonly failure?: string;
}

export class Traffic implements AsyncDisposable {
  readonly #outcomes = new Map<string, Outcome[]>();
  readonly #loops: readonly Promise<void>[];
  #isRunning = true;

  constructor(callers: Readonly<Record<string, Send>>) {
    this.#loops = Object.entries(callers).map(([name, send]) => this.#loop(name, send));
  }

  /** Counts from the start of `change`. With `recovers`, every caller must succeed after it. */
  async during(change: () => Promise<void>, recovers: boolean): Promise<Map<string, Result>> {
    await this.#settle(true);
    for (const outcomes of this.#outcomes.values()) outcomes.splice(0, outcomes.length - SETTLED);
    await change();
    await this.#settle(recovers);
    return new Map([...this.#outcomes].map(([name, outcomes]) => [name, resultOf(outcomes)]));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isRunning = false;
    await Promise.all(this.#loops);
  }

  async #loop(name: string, send: Send): Promise<void> {
    const outcomes: Outcome[] = [];
    this.#outcomes.set(name, outcomes);
    while (this.#isRunning) {
      const failure = await send().then(() => undefined, messageOf);
      outcomes.push({ atMs: performance.now(), ...(failure !== undefined && { failure }) });
      await pause(PAUSE_MS);
    }
  }

  #settle(mustSucceed: boolean): Promise<void> {
    const fromMs = performance.now();
    const isSettled = (outcomes: readonly Outcome[]): boolean =>
      outcomes.length >= SETTLED &&
      outcomes
        .slice(-SETTLED)
        .every(({ atMs, failure }) => atMs > fromMs && !(mustSucceed && failure !== undefined));
    const unsettled = () => [...this.#outcomes].filter(([, outcomes]) => !isSettled(outcomes));
    return pollUntil(() => unsettled().length === 0, {
      what: 'every caller to get responses',
      timeoutMs: TIMEOUT_MS,
      explain: () =>
        unsettled()
          .map(([name, outcomes]) => `${name}: ${outcomes.at(-1)?.failure}`)
          .join('\n'),
    });
  }
}

function resultOf(outcomes: readonly Outcome[]): Result {
  const times = outcomes.flatMap(({ atMs, failure }) => (failure === undefined ? atMs : []));
  const gaps = times.slice(1).map((atMs, at) => atMs - (times[at] ?? 0));
  const usualMs = gaps.toSorted((a, b) => a - b)[gaps.length >> 1] ?? 0;
  const isDown = outcomes.at(-1)?.failure !== undefined;
  return {
    requests: outcomes.length - SETTLED,
    failures: outcomes.flatMap(({ failure }) => failure ?? []),
    gapMs: isDown ? Infinity : Math.max(...gaps) - usualMs,
  };
}
