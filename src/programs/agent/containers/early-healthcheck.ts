// Runs a starting container's own HEALTHCHECK before Docker does, which by default waits for 30 s.
import type { ClientRuntime } from '../../../client/index.ts';
import type { Container, Healthcheck } from '../../../integrations/docker/container.ts';
import type { Engine } from '../../../integrations/docker/engine.ts';
import type { RunCheck } from '../check-runner.ts';
import type { LocalCheck } from '../host-service.ts';

export interface HealthcheckContext {
  readonly runtime: ClientRuntime;
  readonly engine: Engine;
  readonly runCheck: RunCheck;
}

/** The interval of the probes of a new container. */
export const STARTING_INTERVAL_MS = 100;
/** A command costs the container CPU time, so each failure lengthens the pause. */
const FIRST_PAUSE_MS = 250;
const BACKOFF_FACTOR = 1.2;
const EXIT_POLL_MS = 25;

/**
 * Resolves with true once the HEALTHCHECK has passed. Resolves with false when stopped, or if the
 * engine cannot run it in time, as behind a socket proxy that denies `exec`. Never rejects.
 */
export async function passesEarly(
  context: HealthcheckContext,
  { id, healthcheck }: Container,
  portProbe: LocalCheck | undefined,
  stop: AbortSignal,
): Promise<boolean> {
  const { runtime, engine, runCheck } = context;
  if (healthcheck === undefined || !engine.delaysFirstHealthcheck) return false;
  const isRefused = async (): Promise<boolean> =>
    portProbe !== undefined && (await runCheck(portProbe, stop)).isRefused === true;
  while (!stop.aborted && (await isRefused())) await runtime.sleep(STARTING_INTERVAL_MS, stop);
  for (let pauseMs = FIRST_PAUSE_MS; !stop.aborted; pauseMs *= BACKOFF_FACTOR) {
    const code = await exitCodeOf(context, id, healthcheck, stop).catch(() => undefined);
    if (code === undefined || code === 0) return code === 0 && !stop.aborted;
    await runtime.sleep(pauseMs, stop);
  }
  return false;
}

/** Undefined after the timeout. The API cannot kill the command, so no other may follow it. */
async function exitCodeOf(
  { runtime, engine }: HealthcheckContext,
  id: string,
  { command, timeoutMs }: Healthcheck,
  stop: AbortSignal,
): Promise<number | undefined> {
  const execId = await engine.exec(id, command, stop);
  for (const untilMs = runtime.now() + timeoutMs; runtime.now() < untilMs;) {
    const code = await engine.exitCodeOf(execId, stop);
    if (code !== undefined) return code;
    await runtime.sleep(EXIT_POLL_MS, stop);
  }
  return undefined;
}
