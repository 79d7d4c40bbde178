// Serves heartbeat responses without a registry, through either our HTTP API or bare node:http as
// the baseline.
import { createServer } from 'node:http';
import { sharedNamesGuard } from '../../src/integrations/consul/api/shared-names.ts';
import { UnreadResponses } from '../../src/api/listener/unread-responses.ts';
import { ConnectionLimit } from '../../src/api/listener/connection-limit.ts';
import { createHttpServer } from '../../src/api/http/server.ts';
import { systemClock } from '../../src/programs/server/system-clock.ts';
import { revision } from '../../src/shared/lib/ids.ts';
import type { RegistryNode } from '../../src/core/ports/registry-node.ts';
import { createLogger } from '../../src/shared/telemetry/logger.ts';
import { listenAtHost } from '../../src/core/transport/host-listener.ts';
import { defaultLimits } from '../../test/support/default-limits.ts';

const heartbeatResult = { revision: revision(1), failures: [], heartbeatIntervalMs: 10_000 };
const loopback = { host: '127.0.0.1', port: 0 };

async function listenBare(): Promise<number> {
  const body = '{"revision":"1","failures":[],"heartbeat_interval_ms":10000}\n';
  const headers = {
    'content-type': 'application/json; charset=utf-8',
    'content-length': body.length,
  };
  const { port } = await listenAtHost(loopback, () =>
    createServer({ noDelay: true }, (request, response) => {
      request.resume();
      response.writeHead(200, headers).end(body);
    }),
  );
  return port;
}

const EMPTY = new Uint8Array(0);

async function listenApi(): Promise<number> {
  // A stub node with only what heartbeats and server startup need.
  const node = {
    heartbeat: () => Promise.resolve(heartbeatResult),
    registry: { grants: { closed: false, all: () => [] } },
    status: () => ({ clusterId: '', nodeId: '' }),
    metrics: () => ({}),
  } as unknown as RegistryNode;
  const server = await createHttpServer({
    node,
    clock: systemClock,
    log: (await createLogger({ level: 'info', format: 'json', descriptor: 1 })).log,
    limits: defaultLimits,
    unread: new UnreadResponses(systemClock),
    connections: new ConnectionLimit(defaultLimits.connections),
    version: '',
    allowRemoteAdmin: false,
    registrationGuard: sharedNamesGuard,
    secrets: { random: () => EMPTY, bootstrapSecret: () => Promise.resolve('') },
    origins: [],
    listen: listenAtHost,
  });
  return server.listen(loopback);
}

process.once('disconnect', () => process.exit());
process.send?.(await (process.argv[2] === 'api' ? listenApi() : listenBare()));
