// SIGHUP, which certificate renewal hooks send, must not terminate the proxy.
import type { ProxyLog } from './proxy-log.ts';

/** Logs each SIGHUP until the result is called. The client rereads its files every 2 s. */
export function handleHangup(log: ProxyLog): () => void {
  const listener = (): void =>
    log.say('info', 'reload', 'SIGHUP: reloading the TLS and token files within 2 s');
  process.on('SIGHUP', listener);
  return () => void process.off('SIGHUP', listener);
}
