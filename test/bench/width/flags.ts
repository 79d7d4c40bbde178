// Decides whether an operation costs more than its result explains.
import { BUDGET_MS } from '../stalls/stall-log.ts';

/** One sample in one population. */
export interface Measurement {
  readonly size: number;
  /** Bytes of the response, or the instances that the sample covers. */
  readonly result: number;
  readonly unit: 'bytes' | 'instances';
  readonly elapsedMs: number;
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
/** An idle node verifies its state, which takes a varying share of a core. */
const BACKGROUND_LOAD = 0.01;
const NAMES = { nodeMs: 'node CPU', clientMs: 'client CPU', clientMegabytes: 'client memory' };
/**
 * The history is full at every size, so a scan of it does not grow. This bound finds it. A command
 * gets more, because it opens a TLS connection and makes several calls.
 */
const SMALL_RESULT = { bytes: 16_384, requestMs: 50, commandMs: 250 } as const;

/** `smaller` is the same sample in the next smaller population, if growth is to be judged. */
export function flagsOf(own: Measurement, smaller?: Measurement): readonly string[] {
  const flags: string[] = [];
  const slack = { ...SLACK, nodeMs: SLACK.nodeMs + BACKGROUND_LOAD * own.elapsedMs };
  const growth = Math.max(1, own.result / Math.max(1, smaller?.result ?? 0));
  for (const cost of ['nodeMs', 'clientMs', 'clientMegabytes'] as const) {
    if ((own[cost] ?? 0) > (smaller?.[cost] ?? Infinity) * growth * TOLERANCE + slack[cost])
      flags.push(`${NAMES[cost]} grows faster than the result`);
  }
  const limitMs = own.clientMs === undefined ? SMALL_RESULT.requestMs : SMALL_RESULT.commandMs;
  if (own.unit === 'bytes' && own.result < SMALL_RESULT.bytes && own.nodeMs > limitMs)
    flags.push(`a small result takes more than ${limitMs} ms`);
  if (own.blockMs > BUDGET_MS) flags.push(`blocks for more than ${BUDGET_MS} ms`);
  return flags;
}
