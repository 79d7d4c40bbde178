// SIGHUP: a node reloads and keeps running, and `rollcall dev` stops its nodes gracefully. Both
// ignore SIGUSR1 and SIGUSR2.
import { spawn } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { test } from 'vitest';
import { Certificates } from '../../../support/certificates.ts';
import { clientFor } from '../../../support/client-for.ts';
import { freeBasePort } from '../../../support/free-ports.ts';
import { pollUntil } from '../../../support/poll.ts';
import { allocateAddresses, serverCommand } from '../../../support/process-cluster.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';

function start([program = '', ...args]: readonly string[]) {
  // Use a free port in case SIGUSR1 opens the inspector.
  const env = { ...process.env, NODE_OPTIONS: '--inspect-port=0' };
  const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'pipe'], env });
  const closed = once(child, 'close');
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (chunk: Buffer) => (output += chunk.toString()));
  }
  return {
    child,
    closed,
    output: (): string => output,
    printed: (text: string): Promise<void> =>
      pollUntil(() => output.includes(text), {
        what: text,
        timeoutMs: 60_000,
        explain: () => output,
      }),
    async [Symbol.asyncDispose](): Promise<void> {
      child.kill('SIGTERM');
      await closed;
    },
  };
}

test.concurrent('a node reloads its certificate, and reports changed settings', async ({
  expect,
}) => {
  using certificates = new Certificates();
  const addrs = await allocateAddresses(certificates.directory, 'n1');
  const config = certificates.path('node.yaml');
  writeFileSync(config, 'heartbeat_ms: 50\n');
  const flags = [
    ...certificates.serverFlags('n1'),
    '--config',
    config,
    `--initial-members=n1=${addrs.peerAddress}`,
  ];
  await using node = start([...serverCommand(addrs), ...flags]);
  await node.printed('"ready"');

  node.child.kill('SIGUSR1');
  node.child.kill('SIGUSR2');
  certificates.issue('n1');
  node.child.kill('SIGHUP');
  await node.printed('"reloading"');
  await node.printed('"tls_files_changed"');
  const { ca, keyPair } = certificates.files('n1').content;
  const port = Number(addrs.clientAddress.split(':')[1]);
  const socket = connect({ host: '127.0.0.1', port, ca, ...keyPair, ALPNProtocols: ['h2'] });
  await once(socket, 'secureConnect');
  const renewed = new X509Certificate(readFileSync(certificates.path('n1.crt')));
  expect(socket.getPeerX509Certificate()?.serialNumber).toBe(renewed.serialNumber);
  socket.destroy();
  expect(node.output()).not.toContain('config_not_applied');

  writeFileSync(config, 'heartbeat_ms: 60\nlog_level: debug\n');
  node.child.kill('SIGHUP');
  await node.printed('"settings":["heartbeat_ms"]');
  const client = clientFor([addrs.clientAddress], { tls: certificates.files('n1') });
  const { settings, metrics } = await client.diagnostics(addrs.clientAddress);
  client.close();
  expect(settings).toEqual(
    expect.arrayContaining([
      { name: 'heartbeat_ms', value: '50', source: 'file' },
      { name: 'log_level', value: 'debug', source: 'file' },
      { name: 'tls_key', value: '[redacted]', source: 'flag' },
    ]),
  );
  expect(metrics).toContain('rollcall_build_info');
  writeFileSync(config, 'heartbeat_ms: soon\n');
  node.child.kill('SIGHUP');
  await node.printed('the next start will fail');
  node.child.kill('SIGTERM');
  expect(await node.closed).toEqual([0, null]);
  expect(node.output()).not.toContain('Debugger');
});

test.concurrent('dev stops its nodes and exits with 0', async ({ expect }) => {
  using scratch = new Certificates();
  const main = join(repositoryRoot(), 'dist/cli/main.js');
  const flags = [
    '--nodes',
    '1',
    '--data-dir',
    scratch.path('dev'),
    '--base-port',
    String(await freeBasePort()),
  ];
  await using dev = start([process.execPath, main, 'dev', ...flags]);
  await dev.printed('accepts writes');
  for (const signal of ['SIGUSR1', 'SIGUSR2', 'SIGHUP'] as const) dev.child.kill(signal);
  expect(await dev.closed).toEqual([0, null]);
  expect(dev.output()).not.toContain('Debugger');
  expect(dev.output()).toContain('All nodes have stopped.');
});

test.concurrent('dev starts without the Consul API if its port is in use', async ({ expect }) => {
  using scratch = new Certificates();
  const port = await freeBasePort();
  await using other = createServer().listen(port + 3, '127.0.0.1');
  await once(other, 'listening');
  const main = join(repositoryRoot(), 'dist/cli/main.js');
  const flags = ['--nodes=1', `--data-dir=${scratch.path('dev')}`, `--base-port=${port}`];
  await using dev = start([process.execPath, main, 'dev', ...flags]);
  await dev.printed('DNS: ');
  dev.child.kill('SIGTERM');
  expect(await dev.closed).toEqual([0, null]);
  expect(dev.output()).toContain(`n1 starts without the Consul API: 127.0.0.1:${port + 3} `);
  expect(dev.output()).not.toContain('Consul API: http');
});

test.concurrent('a node survives SIGHUP while it loads, and waits for its address', async ({
  expect,
}) => {
  using certificates = new Certificates();
  const addrs = await allocateAddresses(certificates.directory, 'n1');
  const [host, port] = addrs.clientAddress.split(':');
  const holder = createServer().listen(Number(port), host);
  await once(holder, 'listening');
  // Sends the signal as soon as the entry point has handled its first one.
  const hook = certificates.path('hook.cjs');
  writeFileSync(
    hook,
    `process.on('newListener', (name) => name === 'SIGUSR1' &&
      queueMicrotask(() => process.kill(process.pid, 'SIGHUP')));`,
  );
  const [program = '', ...args] = serverCommand(addrs);
  const flags = [`--initial-members=n1=${addrs.peerAddress}`, '--wait-for-listen=true'];
  await using node = start([program, '--require', hook, ...args, ...flags]);
  await node.printed('is already in use: waiting for it').finally(() => holder.close());
  await node.printed('"ready"');
  expect(node.child.exitCode).toBeNull();
});

test.concurrent('a node waits for its certificate to start only with the flag, and not after its expiry', async ({
  expect,
}) => {
  using certificates = new Certificates();
  const addrs = await allocateAddresses(certificates.directory, 'n1');
  const command = [
    ...serverCommand(addrs),
    ...certificates.serverFlags('n1'),
    `--initial-members=n1=${addrs.peerAddress}`,
  ];
  certificates.issue('n1', { validMs: -60_000 });
  await using expired = start([...command, '--wait-for-listen=true']);
  expect(await expired.closed).toEqual([2, null]);
  certificates.issue('n1', { fromMs: 1_800_000 });
  await using plain = start(command);
  expect(await plain.closed).toEqual([2, null]);

  // The signal sets the clock.
  const hook = certificates.path('hook.cjs');
  writeFileSync(
    hook,
    "const { now } = Date; process.on('SIGUSR2', () => (Date.now = () => now() + 1_800_000));",
  );
  await using node = start([
    ...command.toSpliced(1, 0, '--require', hook),
    '--wait-for-listen=true',
  ]);
  await node.printed('waiting_for_clock');
  node.child.kill('SIGUSR2');
  await node.printed('"ready"');
});

test.concurrent('a node that loses its port after the wait exits with a code that restarts it', async ({
  expect,
}) => {
  using certificates = new Certificates();
  const addrs = await allocateAddresses(certificates.directory, 'n1');
  // Keeps the socket with which the node has tested the address.
  const hook = certificates.path('hook.cjs');
  writeFileSync(
    hook,
    `const { prototype } = require('node:net').Server, { close } = prototype;
    prototype.close = function (done) {
      return this.address()?.port === ${addrs.clientAddress.split(':')[1]} && globalThis.tests++ ? done() : close.call(this, done);
    };
    globalThis.tests = 0;`,
  );
  const flags = [`--initial-members=n1=${addrs.peerAddress}`, '--wait-for-listen=true'];
  await using node = start([...serverCommand(addrs).toSpliced(1, 0, '--require', hook), ...flags]);
  expect(await node.closed).toEqual([1, null]);
  expect(node.output()).toContain('--listen-client');
});
