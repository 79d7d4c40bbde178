// On SIGHUP, which certificate renewal hooks send, the proxy reloads its TLS and token files and
// keeps running.
import type { RegistryClient } from '../../../client/index.ts';
import type { CliContext } from '../context.ts';
import type { ProxyLog } from './proxy-log.ts';

/**
 * Handles SIGHUP from now on. Returns a function to call with the registry client once that client
 * has been created.
 */
export function reloadOnHangup(
  context: CliContext,
  log: ProxyLog,
): (client: RegistryClient) => void {
  let current: RegistryClient | undefined;
  context.onHangup(() => {
    log.write('info', 'reload', 'SIGHUP: reloading the TLS and token files');
    void current?.reloadCredentials();
  });
  return (client) => {
    current = client;
  };
}
