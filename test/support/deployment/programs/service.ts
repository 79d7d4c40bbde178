// The service under test: an HTTP server that responds with its instance id.
import { once } from 'node:events';
import { createServer } from 'node:http';
import type * as Sdk from '../../../../src/client/sdk.ts';
import { serveGrpc } from '../grpc-service.ts';
import type { ServiceOptions } from '../protocol.ts';

const options = JSON.parse(process.argv[2] ?? '') as ServiceOptions;
const { id, ports, hosts = ['127.0.0.1'], workMs = 0, sdk, sdkModule, version } = options;

const servers = hosts.flatMap((host) =>
  ports.map((port) =>
    createServer((request, response) => {
      // Prometheus reads lines such as `answers 1`.
      const respond = () => response.end(request.url === '/metrics' ? 'answers 1\n' : `${id}\n`);
      request.resume().once('end', () => {
        if (workMs === 0 || request.url === '/healthz') respond();
        else setTimeout(respond, workMs);
      });
    }).listen(port, host),
  ),
);
const log = (line: string): void => void process.stderr.write(`${line}\n`);

const [server] = servers;
if (sdk === undefined || server === undefined) {
  process.on('SIGTERM', () => {
    for (const one of servers) one.close();
  });
  await Promise.all(servers.map((one) => once(one, 'listening')));
  process.stdout.write('listening\n');
} else {
  // Imported here, so that instances without the SDK start faster.
  const { rollcall } = (await import(sdkModule ?? '../../../../src/client/sdk.js')) as typeof Sdk;
  const grpc = options.grpc ? await serveGrpc(id, hosts[0], workMs) : undefined;
  const instance = await rollcall({ logger: { info: log, warn: log } }).register(
    'payment',
    server,
    {
      id,
      check: { http: '/healthz', intervalMs: 1000 },
      signals: sdk === 'drain',
      ...(version && { version }),
      ...(grpc && {
        ports: { grpc: grpc.port },
        close: () => Promise.all([grpc.close(), once(server.close(), 'close')]),
      }),
      ...(sdk === 'drain' ? {} : { close: () => process.exit() }),
    },
  );
  if (sdk === 'no-drain') process.once('SIGTERM', () => void instance.leave({ drainMs: 0 }));
  log(`registered ${id} with the SDK`);
  // Exit with the parent, so that this process is never orphaned.
  process.stdin.once('end', () => process.exit()).resume();
}
