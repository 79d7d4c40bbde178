// Gives an instance the connection that a library would have, so that it can be a last resort alone.
import { registryClient, rpc } from './grpc-client.ts';

/** Sends one heartbeat. The connection stays open until the result is disposed. */
export async function connectAs(instanceId: string, address: string): Promise<Disposable> {
  const client = registryClient(address);
  await rpc(client, 'heartbeat', { beats: [{ instance_id: instanceId, self_registered: true }] });
  return client;
}
