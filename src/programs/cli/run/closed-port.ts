// Decides whether a failed connection proves that a local program has not opened its port.
import { readFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { errorCode } from '../../../shared/lib/errors.ts';

/** The metadata key of an instance that `run` has registered although its port was closed. */
export const CLOSED_PORT_KEY = 'rollcall.port-closed';

export function isClosedLocally(error: Error, port: number): boolean {
  // A host name can have several addresses.
  const errors = error instanceof AggregateError ? (error.errors as Error[]) : [error];
  try {
    const isRefused = errors.some(
      (one) => errorCode(one) === 'ECONNREFUSED' && isLocal(String(Reflect.get(one, 'address'))),
    );
    return isRefused && !['udp', 'udp6'].some((table) => hasSocket(table, port));
  } catch {
    // Some sandboxes deny the list of network interfaces.
    return false;
  }
}

const isLocal = (address: string): boolean =>
  address.startsWith('127.') ||
  Object.values(networkInterfaces())
    .flat()
    .some((one) => one?.address === address);

/** False on systems other than Linux. */
function hasSocket(table: string, port: number): boolean {
  const row = new RegExp(`^ *\\d+: \\w+:0*${port.toString(16)} `, 'im');
  try {
    return row.test(readFileSync(`/proc/net/${table}`, 'latin1'));
  } catch {
    return false;
  }
}
