// Turns protection off on real nodes, for scenarios that empty a service on purpose.
import { definitionsClient, rpc } from './grpc-client.ts';
import { pollUntil } from './poll.ts';

/** Runs `protect --all --off`. It retries, because a new cluster must first raise its command level. */
export async function unprotect([address = '']: readonly string[]): Promise<void> {
  using client = definitionsClient(address);
  const turnOff = async (): Promise<boolean> =>
    (await rpc(client, 'setProtection', { protect: 'OFF' })).revision !== undefined;
  await pollUntil(turnOff, { what: 'protection to be off' });
}
