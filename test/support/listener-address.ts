// Finds the port of a server process's listener that was configured with port 0.
import { readFileSync } from 'node:fs';
import { defined } from '../../src/shared/lib/assert.ts';
import { pollUntil } from './poll.ts';

/** The address that a listener was bound to, from the node's `ready` event. */
export async function listenerAddress(logFile: string, name: string): Promise<string> {
  const pattern = new RegExp(`"event":"ready".*?"${name}":"([^"]+)"`);
  const addressOf = (): string | undefined => pattern.exec(readFileSync(logFile, 'utf8'))?.[1];
  await pollUntil(() => addressOf() !== undefined, {
    what: `the ${name} listener`,
    explain: () => readFileSync(logFile, 'utf8').slice(-2000),
  });
  return defined(addressOf(), `the ${name} address`);
}
