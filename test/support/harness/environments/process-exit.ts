// Runs cleanup before this process exits, for every cause except SIGKILL.

const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;
const ownHandlers = new WeakSet<object>();

/**
 * Runs `sweep` once: on exit, on a signal that has no handler outside this module, or when the
 * returned function is called. `sweep` must be synchronous.
 */
export function onProcessExit(sweep: () => void): () => void {
  let armed = true;
  const release = (): void => {
    if (!armed) return;
    armed = false;
    process.off('exit', release);
    for (const name of signals) process.off(name, interrupt);
    sweep();
  };
  const interrupt = (signal: NodeJS.Signals): void => {
    // Another handler will close the testbed or exit, and the cleanup runs then.
    if (process.listeners(signal).some((handler) => !ownHandlers.has(handler))) return;
    release();
    process.kill(process.pid, signal);
  };
  ownHandlers.add(interrupt);
  process.on('exit', release);
  for (const name of signals) process.on(name, interrupt);
  return release;
}
