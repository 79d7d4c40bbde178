// Calls to a service under test: how they are sent, recorded and summarized.
import { type RequestOptions, request } from 'node:http';
import { text } from 'node:stream/consumers';
import { monotonicMs } from '../monotonic-clock.ts';

export interface Call {
  /** The number of the client process; 0 for a call from the suite itself. */
  readonly caller: number;
  /** The HTTP method, or the name of the workload. */
  readonly kind: string;
  /** On the host-wide monotonic clock. */
  readonly startMs: number;
  readonly endMs: number;
  /** The instance that responded or, if it is known, the target of a failed call. */
  readonly instance: string;
  /** An error code or a status; undefined on success. */
  readonly problem: string | undefined;
  readonly detail?: string;
  /** The age of the SDK's list when the call began, as `freshness` reported it. */
  readonly ageMs?: number;
}

/** Runs `send`, which resolves with the id of the responding instance, and records the outcome. */
export async function measure(
  kind: string,
  send: () => Promise<string>,
  target = '',
): Promise<Call> {
  const call = { caller: 0, kind, startMs: monotonicMs() };
  try {
    const instance = await send();
    return { ...call, instance, problem: undefined, endMs: monotonicMs() };
  } catch (error) {
    return { ...call, instance: target, ...rootCause(error), endMs: monotonicMs() };
  }
}

/** Unwraps the errors of fetch. */
function rootCause(error: unknown): { readonly problem: string; readonly detail?: string } {
  if (!(error instanceof Error)) return { problem: String(error) };
  if (error.cause !== undefined) return rootCause(error.cause);
  const code = 'code' in error && typeof error.code === 'string' ? error.code : error.name;
  if (code === 'Error') return { problem: error.message };
  return { problem: code, detail: `${error.message} ${JSON.stringify(error)}` };
}

/** Returns the instance id in a response of the service program. Throws on any other response. */
export function instanceOf(status: number | undefined, body: string): string {
  if (status !== 200) throw new Error(`status ${status}`);
  if (!/^payment-\d+\n?$/.test(body)) throw new Error(body);
  return body.trim();
}

/** Calls the service with node:http, by default on 127.0.0.1. Resolves with the instance id. */
export function callService(options: RequestOptions, body?: string): Promise<string> {
  return new Promise((resolve, reject) => {
    request({ host: '127.0.0.1', ...options }, (response) => {
      resolve(text(response).then((received) => instanceOf(response.statusCode, received)));
    })
      .on('error', reject)
      .end(body);
  });
}

export const isFailure = ({ problem }: Call): boolean => problem !== undefined;

export function describeFailure({ kind, instance, problem, detail, startMs, endMs }: Call): string {
  const when = `(sent at ${startMs.toFixed(0)} ms, failed after ${(endMs - startMs).toFixed(0)} ms)`;
  return [kind, instance, problem, detail, when].filter(Boolean).join(' ');
}

/** Counts the failures by kind, as in `3 POST ECONNRESET`. */
export function countFailures(calls: readonly Call[]): string {
  const kinds = calls.filter(isFailure).map(({ kind, problem }) => `${kind} ${problem}`);
  const count = (kind: string): number => kinds.filter((one) => one === kind).length;
  return [...new Set(kinds)].map((kind) => `${count(kind)} ${kind}`).join(', ');
}

/** Formats a quantile of durations in milliseconds. `fraction` 1 is the maximum. */
export function quantile(durationsMs: readonly number[], fraction: number): string {
  const sorted = durationsMs.toSorted((left, right) => left - right);
  return `${(sorted[Math.floor(sorted.length * fraction)] ?? sorted.at(-1) ?? 0).toFixed(1)} ms`;
}
