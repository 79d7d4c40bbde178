// Joins a client and an instance that have switched to another protocol, such as WebSocket.
import type { Picked, ServiceCaller } from '../../../client/index.ts';
import type { Downstream } from './downstream.ts';
import type { Upstream } from './upstream.ts';
import { holdDrainWhileInUse } from '../idle-connection.ts';
import { splice } from '../splice.ts';

/** Takes over both connections and `picked`. */
export function openTunnel(
  client: Downstream,
  upstream: Upstream,
  picked: Picked,
  balancer: ServiceCaller,
): void {
  const { socket, parser } = client;
  client.detach();
  const instance = upstream.detach();
  if (instance.writable) instance.write(parser.remainder ?? '');
  socket.write(upstream.parser.remainder ?? '');
  splice(socket, instance);
  const hasInput = (parser.remainder?.length ?? 0) > 0;
  holdDrainWhileInUse(balancer, { client: socket, instance, picked, hasInput });
}
