// Registers HTTP servers with the SDK's defaults, each through a client and a connection of its own,
// and prints their ports. Usage: provider.js SERVICE [--count N] [--ttl-ms N] [--firewalled]
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { parseArgs } from 'node:util';
import { rollcall } from '../../../../../src/client/sdk.ts';

const HOST = '127.0.0.1';
const MAX_LIFETIME_MS = 600_000;
const CONCURRENCY = 50;
const SILENT = { info: () => undefined, warn: () => undefined };

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    count: { type: 'string', default: '1' },
    'ttl-ms': { type: 'string' },
    firewalled: { type: 'boolean', default: false },
  },
});
const [service = ''] = positionals;
const ttl = values['ttl-ms'] === undefined ? {} : { ttlMs: Number(values['ttl-ms']) };

async function provide(): Promise<number> {
  const server = createServer((request, response) =>
    request.resume().on('end', () => response.end(service)),
  );
  // The nodes are refused at the registered address, as by a firewall.
  await once(server.listen(0, values.firewalled ? '127.0.0.2' : HOST), 'listening');
  const { port } = server.address() as AddressInfo;
  const host = values.firewalled ? '127.0.0.3' : HOST;
  await rollcall({ logger: SILENT }).register(service, { host, port }, { signals: false, ...ttl });
  return port;
}

setTimeout(() => process.exit(1), MAX_LIFETIME_MS);
const ports: number[] = [];
for (let left = Number(values.count); left > 0; left -= CONCURRENCY)
  ports.push(...(await Promise.all(Array.from({ length: Math.min(left, CONCURRENCY) }, provide))));
process.stdout.write(`ports ${ports.join()}\n`);
