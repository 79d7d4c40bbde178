// Status queries just after a refused connection, as in `rollcall status --wait` during startup.
// The channel fails calls during its backoff, and a node that is up by then must not be shown as
// unavailable.
import { connect, createServer, type Server } from 'node:net';
import { once } from 'node:events';
import { afterEach, expect, test } from 'vitest';
import { queryNodes } from '../../../../src/programs/cli/node-responses.ts';
import { clientFor } from '../../../support/client-for.ts';
import { freePorts } from '../../../support/free-ports.ts';
import { ScriptedRegistry } from '../../../support/scripted-registry.ts';

let relay: Server | undefined;

afterEach(() => relay?.close());

/** Starts forwarding the port to the registry. */
async function startRelay(port: number, registry: ScriptedRegistry): Promise<void> {
  const target = Number(registry.endpoint.split(':')[1]);
  relay = createServer((socket) => {
    const upstream = connect(target, '127.0.0.1');
    socket.on('error', () => upstream.destroy()).pipe(upstream);
    upstream.on('error', () => socket.destroy()).pipe(socket);
  });
  await once(relay.listen(port, '127.0.0.1'), 'listening');
}

test('a node that has just refused a connection is retried until it responds or the timeout expires', async () => {
  await using registry = await ScriptedRegistry.start(() => ({
    kind: 'ok',
    message: { node_id: 'n2' },
  }));
  const [port = 0] = await freePorts(1);
  const endpoint = `127.0.0.1:${port}`;
  using client = clientFor([endpoint]);
  const [down] = await queryNodes(client, [endpoint], 1000, 100);
  expect(down).toEqual({
    endpoint,
    status: undefined,
    problem: `${endpoint} refused the connection`,
    unreachable: true,
  });
  await startRelay(port, registry);
  const [up] = await queryNodes(client, [endpoint], 1000, 5000);
  expect(up?.status?.node_id).toBe('n2');
});
