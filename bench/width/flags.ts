// Decides whether an operation costs more than its result explains.
import { BUDGET_MS } from '../stalls/stall-log.ts';

/** One sample in one population. */
export interface Measurement {
  readonly size: number;
  /** Bytes of the response, or the records that the sample covers. */
  readonly result: number;
  readonly unit: 'bytes' | 'records';
  readonly nodeMs: number;
  /** Includes any index that the node builds on first use. */
  readonly firstNodeMs: number;
  readonly blockMs: number;
  readonly nodeMegabytes: number;
  readonly clientMs: number | undefined;
  readonly clientMegabytes: number | undefined;
}

/** A larger heap has more cache misses, and two runs differ. */
const TOLERANCE = 2;
/** Differences below these are noise. */
const SLACK = { nodeMs: 20, clientMs: 20, clientMegabytes: 20 } as const;
const NAMES = { nodeMs: 'node CPU', clientMs: 'client CPU', clientMegabytes: 'client memory' };
/**
 * The history is full at every size, so a scan of it does not grow. This bound finds it. A command
 * gets more, because it opens a TLS connection and makes several calls.
 */
const SMALL_RESULT = { bytes: 16_384, requestMs: 50, commandMs: 250 } as const;

/** `smaller` has the same sample in the smaller populations of the same shape. */
export function flagsOf(own: Measurement, smaller: readonly Measurement[]): readonly string[] {
  const flags: string[] = [];
  for (const cost of ['nodeMs', 'clientMs', 'clientMegabytes'] as const) {
    const outgrown = smaller.find((other) => {
      const growth = Math.max(1, own.result / Math.max(1, other.result));
      return (own[cost] ?? 0) > (other[cost] ?? 0) * growth * TOLERANCE + SLACK[cost];
    });
    if (outgrown) flags.push(`${NAMES[cost]} grows faster than the result from ${outgrown.size}`);
  }
  const limitMs = own.clientMs === undefined ? SMALL_RESULT.requestMs : SMALL_RESULT.commandMs;
  if (own.unit === 'bytes' && own.result < SMALL_RESULT.bytes && own.nodeMs > limitMs)
    flags.push(`a small result takes more than ${limitMs} ms`);
  if (own.blockMs > BUDGET_MS) flags.push(`blocks for more than ${BUDGET_MS} ms`);
  return flags;
}
