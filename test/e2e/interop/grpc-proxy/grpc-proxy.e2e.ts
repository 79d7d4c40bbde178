// npm run suite -- grpc-proxy: streams through a real nginx, configured as in
// docs/reference/grpc.md, with each gRPC server. Takes a little over two minutes. Needs nginx
// (Debian: apt install nginx-light).
import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { TestContext } from 'vitest';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { clientConstructors } from '../../../../src/shared/schema/clients.ts';
import { framed, type RawCall, RawSession } from '../../../unit/shared/net/grpc/raw-call.ts';
import { freePorts } from '../../../support/free-ports.ts';
import { fetchStatus } from '../../../support/grpc-client.ts';
import { pollUntil } from '../../../support/poll.ts';
import { ProcessCluster, type ProcessClusterOptions } from '../../../support/process-cluster.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { requireProgram } from '../../../support/required-program.ts';
import { scenario } from '../../../support/scenario.ts';

const DATA_BYTES = 12_000_000;
const READ_BYTES_PER_SECOND = 100_000;
const { RegisterBatch, HeartbeatStream, Watch } = clientConstructors().Registry.service;
const { SaveSnapshot } = clientConstructors().Cluster.service;

function nginxConfig(port: number, upstream: string): string {
  const manual = readFileSync(join(repositoryRoot(), 'docs/reference/grpc.md'), 'utf8');
  const server = defined(/```nginx\n([^`]*)```/.exec(manual)?.[1], 'the manual configures nginx');
  const local = server
    .replace('10.0.0.1:7400', upstream)
    .replace(/listen \d+/, `listen 127.0.0.1:${port}`);
  const kinds = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'];
  const paths = kinds.map((kind) => `${kind}_temp_path ${kind};`).join(' ');
  return `daemon off; master_process off; user root; pid nginx.pid; events {} http { access_log off; ${paths} ${local} }`;
}

/** Registers instances of about 1 KB each, DATA_BYTES in all. */
async function fill(address: string): Promise<void> {
  using direct = new RawSession(address);
  for (let batch = 0; batch < DATA_BYTES / 500_000; batch++) {
    const instances = Array.from({ length: 500 }, (_, n) => ({
      service_name: `s${batch}`,
      instance_id: `i${batch}-${n}`,
      host: '127.0.0.1',
      port: 1,
      ttl_ms: 600_000,
      metadata: { a: randomBytes(250).toString('hex'), b: randomBytes(250).toString('hex') },
    }));
    const request = framed(RegisterBatch.requestSerialize({ instances }));
    const status = await direct.send(RegisterBatch.path, request);
    if (status !== 0) throw new Error(`RegisterBatch ended with status ${status}`);
  }
}

/** Reads until the stream ends or `isDone`; returns the number of bytes. */
async function readSlowly({ stream }: RawCall, isDone: () => boolean): Promise<number> {
  const startMs = performance.now();
  let bytes = 0;
  while (!stream.destroyed && !stream.readableEnded && !isDone()) {
    const isAhead = bytes > ((performance.now() - startMs) * READ_BYTES_PER_SECOND) / 1000;
    const chunk = isAhead ? null : (stream.read() as Buffer | null);
    if (chunk === null) await delay(20);
    else bytes += chunk.length;
  }
  return bytes;
}

const trials: Readonly<Record<string, (client: RawSession) => Promise<string>>> = {
  async 'slow backup'(client) {
    const call = client.call(SaveSnapshot.path);
    call.stream.pause().end(framed(Buffer.alloc(0)));
    const bytes = await readSlowly(call, () => false);
    const status = await call.status;
    if (status !== 0 || bytes < DATA_BYTES)
      throw new Error(`status ${status} after ${bytes} bytes`);
    return `${bytes} bytes`;
  },
  async 'slow watch'(client) {
    const call = client.call(Watch.path);
    call.stream.pause().write(framed(Buffer.alloc(0)));
    // Progress notifications follow the state every 4 s, so the watch outlives its state by two of
    // them.
    const seconds = (1.15 * DATA_BYTES) / READ_BYTES_PER_SECOND + 8;
    const endMs = performance.now() + 1000 * seconds;
    const bytes = await readSlowly(call, () => performance.now() > endMs);
    if (call.stream.closed || bytes < DATA_BYTES) throw new Error(`ended after ${bytes} bytes`);
    return `${bytes} bytes, and still open`;
  },
  async 'long HeartbeatStream'(client) {
    const beats = Array.from({ length: 500 }, (_, n) => ({ instance_id: `i0-${n}` }));
    const request = framed(HeartbeatStream.requestSerialize({ beats }));
    const count = Math.ceil((3 << 20) / request.length);
    const call = client.call(HeartbeatStream.path);
    for (let sent = 0; sent < count; sent++) {
      call.stream.write(request);
      await Promise.race([once(call.stream, 'data'), call.status]);
    }
    call.stream.end();
    const status = await call.status;
    if (status !== 0) throw new Error(`status ${status} after ${call.messages().length} responses`);
    return `${count * request.length} bytes of requests`;
  },
};

/** The trials mostly wait, so they run at the same time. */
async function runWith(context: TestContext, options: ProcessClusterOptions): Promise<string> {
  requireProgram(context, 'nginx', '/usr/sbin/nginx', '/sbin/nginx');
  const cluster = await ProcessCluster.start({ nodes: 1, ...options });
  context.onTestFinished(() => cluster.stop());
  const upstream = defined(cluster.endpoints[0], 'a node runs');
  const [port = 0] = await freePorts(1);
  writeFileSync(join(cluster.directory, 'nginx.conf'), nginxConfig(port, upstream));
  const nginx = spawn('nginx', ['-e', 'stderr', '-p', cluster.directory, '-c', 'nginx.conf'], {
    env: { ...process.env, PATH: `${process.env['PATH']}:/usr/sbin:/sbin` },
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  context.onTestFinished(() => void nginx.kill());
  await once(nginx, 'spawn');
  await fill(upstream);
  const address = `127.0.0.1:${port}`;
  await pollUntil(async () => (await fetchStatus(address, 1000)).node_id !== '', {
    what: 'nginx to listen',
    timeoutMs: 30_000,
  });
  const results = Object.entries(trials).map(async ([trial, run]) => {
    using client = new RawSession(address);
    const result = await run(client).catch((error: unknown) => {
      context.expect.soft(error, trial).toBeUndefined();
      return 'failed';
    });
    return `${trial}: ${result}`;
  });
  return (await Promise.all(results)).join('; ');
}

const main = process.env['SERVER_MAIN'];
for (const server of main ? [main] : ['builtin', 'grpc-js']) {
  const options = main ? { main } : { flags: ['--grpc-server', server] };
  scenario(server, (context) => runWith(context, options), { concurrent: true });
}
