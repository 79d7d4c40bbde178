// What the tracing probe and the trace workload share: how a change is recognized in any byte
// stream, and the events that the probe reports.

/** Followed by the change's number in five digits. */
export const MARKER = 'traced-';

export const markerOf = (change: number): string => MARKER + String(change).padStart(5, '0');

export interface TraceEvent {
  readonly kind: 'received' | 'sentToPeer' | 'sentToClient' | 'diskStarted' | 'diskEnded';
  /** The change that the bytes contain, or -1. */
  readonly change: number;
  readonly atMs: number;
}

/** The system's monotonic clock, which all processes of a host share. */
export const monotonicMs = (): number => Number(process.hrtime.bigint() / 1000n) / 1000;
