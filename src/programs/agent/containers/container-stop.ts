// Recognizes the stop of a container from the signals that the engine has sent to it.
import { type Container, SIGNALS } from '../../../integrations/docker/container.ts';
import { type Kills, STOP_POLL_MS } from '../../../integrations/docker/container-watch.ts';
import { forwardedSignal } from '../../../integrations/docker/labels.ts';

export interface Stop {
  /** The signal that the container still has to receive from the agent. */
  readonly signal: number | undefined;
  /** The time that is left for the drain. */
  readonly drainMs: number;
}

/** The rest of the stop timeout is for the container's own shutdown. */
const DRAIN_SHARE = 0.7;
const MAX_DRAIN_MS = 300_000;

/**
 * Undefined if no stop is in progress. `docker kill` causes the same event as `docker stop`, so a
 * container that outlives its stop timeout by `graceMs` has ignored the signal.
 */
export function stopOf(
  container: Container,
  kills: Kills,
  nowMs: number,
  graceMs: number,
): Stop | undefined {
  const { startedAtMs, stopTimeoutMs, stopSignal, status } = container;
  const ageOf = (signal: number | undefined): number | undefined => {
    const atMs = kills.get(signal ?? 0) ?? 0;
    return atMs >= Math.max(startedAtMs, nowMs - stopTimeoutMs - graceMs)
      ? nowMs - atMs
      : undefined;
  };
  const signal = forwardedSignal(container);
  const ageMs = ageOf(stopSignal) ?? (status === 'stopping' ? STOP_POLL_MS : undefined);
  if ((ageOf(SIGNALS.SIGKILL) ?? ageOf(signal)) !== undefined)
    return { signal: undefined, drainMs: 0 };
  if (ageMs === undefined) return undefined;
  const drainMs = Math.min(stopTimeoutMs * DRAIN_SHARE, MAX_DRAIN_MS) - Math.max(0, ageMs);
  return { signal, drainMs: Math.max(0, Math.floor(drainMs)) };
}

/** Whether the engine has sent SIGKILL, after the program had received its real stop signal. */
export function hasOutlivedStop(container: Container, kills: Kills): boolean {
  const signal = forwardedSignal(container) ?? container.stopSignal ?? 0;
  const [signalledAtMs = 0, killedAtMs = 0] = [kills.get(signal), kills.get(SIGNALS.SIGKILL)];
  return (
    signal !== SIGNALS.SIGCONT &&
    signalledAtMs >= container.startedAtMs &&
    killedAtMs > signalledAtMs
  );
}
