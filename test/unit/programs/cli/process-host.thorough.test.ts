// The process host of `rollcall run`, with real processes: startup, exit codes and signals.
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { processHost } from '../../../../src/programs/cli/run/process-host.ts';
import { tempDirForAll } from '../../../support/hooks.ts';
import { pollUntil } from '../../../support/poll.ts';
import { freePorts } from '../../../support/free-ports.ts';

const directory = tempDirForAll('run');

const shell = (script: string) => processHost.start(['sh', '-c', script]);
const textOf = (file: string): string => {
  try {
    return readFileSync(file, 'utf8');
  } catch {
    return '';
  }
};
const waitForText = (file: string, text: string) =>
  pollUntil(() => textOf(file).includes(text), { what: `${text} in ${file}` });

describe('a program', () => {
  test.for([
    ['exit 0', 0],
    ['exit 7', 7],
    ['kill -9 $$', 137],
    ['kill -TERM $$', 143],
  ] as const)('that ends with %s yields exit code %i', async ([script, exitCode]) => {
    expect(await (await shell(script)).ended).toBe(exitCode);
  });

  test('that is missing or not executable fails as in a shell', async () => {
    const text = join(directory, 'notes.txt');
    writeFileSync(text, 'notes');
    const starts = [['no-such-program'], ['node server.js'], [text], [directory]];
    const errors = await Promise.all(
      starts.map((args) =>
        processHost.start(args).then(
          () => undefined,
          ({ exitCode, message }: { exitCode: number; message: string }) => [exitCode, message],
        ),
      ),
    );
    expect(errors).toEqual([
      [127, 'no-such-program: there is no such program'],
      [
        127,
        'node server.js: there is no such program: pass its arguments separately, or put sh -c before the quoted command',
      ],
      [126, `${text}: is not executable`],
      [126, `${directory}: is not executable`],
    ]);
  });

  test('that cannot be found for another reason is explained', async () => {
    const [crlf, orphan] = [join(directory, 'crlf.sh'), join(directory, 'orphan.sh')];
    writeFileSync(crlf, '#!/bin/sh\r\n', { mode: 0o755 });
    writeFileSync(orphan, '#!/no/shell -e\n', { mode: 0o755 });
    await expect(processHost.start([crlf])).rejects.toThrow('ends in CRLF');
    await expect(processHost.start([orphan])).rejects.toThrow('interpreter /no/shell does not');
    await expect(processHost.start(['package.json'])).rejects.toThrow('use ./package.json');
    await expect(processHost.start(['~/x.sh'])).rejects.toThrow('no shell runs it');
  });

  test('is stopped together with its descendants, and ends when they have exited', async () => {
    const file = join(directory, 'server');
    // As with npx, the intermediate shell forwards no signals.
    const server = `trap 'command -p sleep 0.3; echo stopped >> ${file}; exit 0' TERM; echo up > ${file}; while :; do command -p sleep 0.05; done`;
    const program = await shell(`sh -c "${server}"; true`);
    await waitForText(file, 'up');
    expect(program.kill('SIGTERM')).toBe(true);
    expect(await program.ended).toBe(143);
    expect(textOf(file)).toBe('up\nstopped\n');
    expect(program.kill('SIGTERM'), 'it has ended').toBe(true);
  });

  test('receives other signals without its descendants', async () => {
    const file = join(directory, 'reloaded');
    const program = await shell(
      `trap 'echo reloaded >> ${file}; exit 3' HUP; echo up > ${file}; command -p sleep 0.2 & while :; do wait $! || true; command -p sleep 0.05; done`,
    );
    await waitForText(file, 'up');
    program.kill('SIGHUP');
    expect(await program.ended).toBe(3);
  });
});

test('a port accepts connections only while a server listens', async () => {
  const server = createServer();
  const [port = 0] = await freePorts(1);
  await once(server.listen(port, '127.0.0.1'), 'listening');
  expect(await processHost.probePort('127.0.0.1', port)).toBe('open');
  await new Promise((resolve) => server.close(resolve));
  expect(await processHost.probePort('127.0.0.1', port)).toBe('closed');
  if (process.platform !== 'linux') return;
  await using udp = createSocket('udp4');
  await new Promise<void>((resolve) => udp.bind(port, '127.0.0.1', resolve));
  expect(await processHost.probePort('127.0.0.1', port)).toBe('unknown');
});

test('the probe of a port does not reset a server that sends first', async () => {
  const server = createServer({ allowHalfOpen: true }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const probe = processHost.probePort('127.0.0.1', (server.address() as AddressInfo).port);
  const [socket] = (await once(server, 'connection')) as [Socket];
  // Too much for the socket buffers, so it is written only if the probe reads it.
  socket.resume().end(Buffer.alloc(8 << 20));
  expect([await once(socket, 'close'), await probe]).toEqual([[false], 'open']);
  server.close();
});
