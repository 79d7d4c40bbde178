// System clock implementations of the time interfaces of node/ and client/.
import type { ClientRuntime } from '../../client/index.ts';
import type { Clock } from '../../core/ports/ports.ts';

/** Timers are unref'd; the listeners' sockets keep the process alive. */
export const systemClock: Clock = {
  now: () => performance.now(),
  unixNow: () => Date.now(),
  after(delayMs, callback) {
    const timer = setTimeout(callback, delayMs);
    timer.unref();
    return () => clearTimeout(timer);
  },
  defer(callback) {
    setImmediate(callback);
  },
  soon: (callback) => queueMicrotask(callback),
};

export const systemRuntime: ClientRuntime = {
  now: () => performance.now(),
  unixNow: () => Date.now(),
  random: () => Math.random(),
  sleep: (delayMs, signal) =>
    new Promise((resolve) => {
      if (signal?.aborted === true) {
        resolve();
        return;
      }
      const wake = (): void => {
        clearTimeout(timer);
        signal?.removeEventListener('abort', wake);
        resolve();
      };
      // Not unref'd: the process must stay alive while a command sleeps.
      const timer = setTimeout(wake, delayMs);
      signal?.addEventListener('abort', wake, { once: true });
    }),
};
