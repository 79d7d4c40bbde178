// The definition of a configurable limit, and unit constants.

/** Durations are in milliseconds; sizes are bytes of UTF-8 or of the encoded message. */
type LimitUnit = 'bytes' | 'milliseconds' | 'count';

export interface LimitSpec {
  readonly default: number;
  /** Inclusive range of allowed values. */
  readonly min: number;
  readonly max: number;
  readonly unit: LimitUnit;
  /** Help text: the purpose of the limit, and what a client sees on reaching it. */
  readonly help: string;
}

export const KIB = 1024;
export const MIB = 1024 * KIB;
export const SECOND = 1000;
export const HOUR = 3600 * SECOND;
