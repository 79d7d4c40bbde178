// One-shot reads from a node. Unlike cached reads, they fail while the registry is unavailable.
import type { ReadOptions } from '../../shared/schema/gen/rollcall/v1/ReadOptions.ts';
import type { RegistryApi } from '../core/registry-api.ts';
import type { CallContext } from '../core/registry-client.ts';

/** The options of a one-shot read. */
export interface AskOptions {
  /** Cancels the call, which rejects with the signal's reason. Calls time out after 10 s. */
  readonly signal?: AbortSignal;
  /**
   * Read consistency. `stale` reads one node's local state, and works without a quorum. Default:
   * `linearizable`.
   */
  readonly consistency?: 'linearizable' | 'bounded' | 'stale';
}

export const READ_OPTIONS = { signal: true, consistency: true } as const;

const CONSISTENCIES = { linearizable: 'LINEARIZABLE', bounded: 'BOUNDED', stale: 'STALE' } as const;

/** Rejects with the abort reason of `signal` or `closed`, or with the call's error. @internal */
export async function readOnce<T>(
  { runtime }: Pick<RegistryApi, 'runtime'>,
  closed: AbortSignal,
  { signal: given, consistency = 'linearizable' }: AskOptions,
  call: (read: ReadOptions, context: CallContext) => Promise<T>,
): Promise<T> {
  if (!Object.hasOwn(CONSISTENCIES, consistency)) {
    const known = Object.keys(CONSISTENCIES).join(', ');
    throw new TypeError(`consistency: "${consistency}" is not one of ${known}`);
  }
  const signal = given === undefined ? closed : AbortSignal.any([closed, given]);
  signal.throwIfAborted();
  const release = runtime.keepAlive?.();
  try {
    const read = { consistency: CONSISTENCIES[consistency] };
    return await call(read, { signal });
  } catch (error) {
    signal.throwIfAborted();
    throw error;
  } finally {
    release?.();
  }
}
