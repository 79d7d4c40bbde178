// JIT warm-up. Servers run for weeks but a round takes seconds, so a fresh server would be measured
// while still compiling.
import { defined } from '../../../src/shared/lib/assert.ts';
import type { Target } from '../targets/target.ts';
import { closedLoop } from './closed-loop.ts';
import { connectToAll } from './grpc-connection.ts';

const loop = { inFlight: 16, seconds: 20 };
const registrations = 15_000;
const lists = 10_000;
const watchers = 9;
const listed = 'first-listed';
const watched = 'first-watched';

/** The first ten instances are listed later, and every fifth is watched. */
const serviceOf = (n: number): string =>
  n < 10 ? listed : n % 5 === 0 ? watched : `first-${n % 50}`;

/** Sends registrations with watchers, then lists, all spread over the nodes. */
export async function warmUp(target: Target): Promise<void> {
  const connections = connectToAll(target.addresses, target.addresses.length);
  const at = (n: number) => defined(connections[n % connections.length], 'a connection');
  const streams = await Promise.all(
    Array.from({ length: watchers }, (_, n) => target.watch(at(n), watched, () => undefined)),
  );
  await closedLoop({
    ...loop,
    maxOperations: registrations,
    operation: (_, n) => target.register(at(n), serviceOf(n), `first-${n}`),
  });
  await closedLoop({
    ...loop,
    maxOperations: lists,
    operation: (_, n) => target.list(at(n), listed),
  });
  for (const stream of streams) stream.close();
  for (const one of connections) one.close();
}
