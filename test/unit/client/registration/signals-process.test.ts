// Graceful shutdown of real processes that use the SDK, with and without their own signal handler.
import { once } from 'node:events';
import { cpSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, test } from 'vitest';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { startFixture } from '../../api/grpc/server-fixture.ts';
import { freePorts } from '../../../support/free-ports.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { bodyOf, SpawnedProgram } from '../../../support/spawned-program.ts';

const ports = [...(await freePorts(40))];
const fixture = disposeAfterAll(await startFixture());

class Shop extends SpawnedProgram {
  readonly port: number;

  constructor(env: NodeJS.ProcessEnv = {}, options: object = {}) {
    const port = ports.pop() ?? 0;
    super([process.execPath, join(import.meta.dirname, 'programs/shop.mjs')], {
      env: {
        ROLLCALL_ENDPOINTS: fixture.address,
        SERVICE: `shop-${port}`,
        PORT: String(port),
        OPTIONS: JSON.stringify({ host: '127.0.0.1', ...options }),
        ...env,
      },
    });
    this.port = port;
  }

  get generations(): readonly number[] {
    const records = [...fixture.node.registry.records()];
    return records
      .filter(({ serviceName }) => serviceName === `shop-${this.port}`)
      .map(({ generation }) => generation);
  }

  /** Resolves once the program has registered and is serving a request of that length. */
  async serving(durationMs: number): Promise<{ readonly body: Promise<string> }> {
    await this.prints('registered');
    const body = bodyOf(this.port, `/${durationMs}`);
    await this.prints('request');
    return { body };
  }

  deregisters(): Promise<void> {
    return this.until('the deregistration', () => this.generations.length === 0);
  }
}

describe.concurrent('an application with its own signal handler', () => {
  test.for([
    ['before once cleanup', 0, 1],
    ['after on cleanup', 0, 1],
    ['before on exit', 7, 0],
    ['after once close', 0, 1],
    ['before on reraise', 'SIGTERM', 1],
  ] as const)('%s: is drained, and then finishes', async ([HANDLER, status, saved], { expect }) => {
    using shop = new Shop({ HANDLER });
    const { body } = await shop.serving(1000);
    shop.kill('SIGTERM');
    expect(await body).toBe('ok');
    expect(await shop.exited()).toBe(status);
    expect([shop.count('handler'), shop.count('saved')], shop.output).toEqual([1, saved]);
    expect(shop.output).not.toContain('Warning');
    expect(shop.generations).toEqual([]);
  });

  test.for([
    ['before on cleanup', 1],
    ['before on close', 0],
  ] as const)('%s: has `close` called %i times', async ([HANDLER, times], { expect }) => {
    using shop = new Shop({ HANDLER, CLOSE: 'hook ran' });
    await shop.prints('registered');
    shop.kill('SIGTERM');
    expect(await shop.exited()).toBe(0);
    expect([shop.count('saved'), shop.count('hook ran')]).toEqual([1, times]);
  });

  test('is forced to exit after graceMs, with a warning', async ({ expect }) => {
    using shop = new Shop({ HANDLER: 'before on hang' }, { graceMs: 200 });
    await shop.prints('registered');
    shop.kill('SIGTERM');
    expect(await shop.exited()).toBe(0);
    expect(shop.output).toMatch(/handler\n.*forcing exit.* 200 ms/);
  });

  test('is not held up by a registry that never responded, and warns once', async ({ expect }) => {
    using shop = new Shop({
      HANDLER: 'before on close',
      ROLLCALL_ENDPOINTS: `127.0.0.1:${ports.pop()}`,
      OPTIONS: '{}',
    });
    await shop.prints('check the endpoints option or ROLLCALL_ENDPOINTS');
    shop.kill('SIGTERM');
    expect(await shop.exited()).toBe(0);
    expect([shop.count('saved'), shop.count('Warning:')], shop.output).toEqual([1, 1]);
  });
});

describe.concurrent('a signal', () => {
  test('ends a process that is still waiting for the registry', async ({ expect }) => {
    using shop = new Shop({ ROLLCALL_ENDPOINTS: `127.0.0.1:${ports.pop()}` });
    await shop.prints('the registry is unavailable');
    shop.kill('SIGTERM');
    expect([await shop.exited(), shop.count('registered')]).toEqual([0, 0]);
  });

  test('that is repeated at once counts once', async ({ expect }) => {
    using shop = new Shop({ HANDLER: 'removed on hang' });
    const { body } = await shop.serving(1000);
    // Identical pending signals would be merged by the kernel.
    shop.kill('SIGINT');
    shop.kill('SIGTERM');
    expect([await body, await shop.exited(), shop.generations]).toEqual(['ok', 0, []]);
    expect(shop.output).not.toContain('handler');
  });

  test.for([
    ['', 'SIGTERM'],
    ['before on exit', 7],
  ] as const)('that is repeated later ends the drain (%s)', async ([HANDLER, status], context) => {
    using shop = new Shop({ HANDLER }, { drainMs: 600_000 });
    const { body } = await shop.serving(600_000);
    const repeat = setInterval(() => shop.kill('SIGTERM'), 100);
    context.onTestFinished(() => clearInterval(repeat));
    context.expect([await shop.exited(), await body]).toEqual([status, 'ECONNRESET']);
  });

  test('is handled once by two copies of the SDK', async ({ expect, onTestFinished }) => {
    const copy = mkdtempSync(join(tmpdir(), 'rollcall-copy-'));
    onTestFinished(() => rmSync(copy, { recursive: true }));
    cpSync(join(repositoryRoot(), 'dist'), join(copy, 'dist'), { recursive: true });
    writeFileSync(join(copy, 'package.json'), '{"type":"module"}');
    for (const name of ['node_modules', 'proto']) {
      symlinkSync(join(repositoryRoot(), name), join(copy, name));
    }
    const SECOND_COPY = join(copy, 'dist/client/sdk.js');
    using shop = new Shop({ HANDLER: 'before on reraise', SECOND_COPY });
    const { body } = await shop.serving(1000);
    expect(shop.generations).toHaveLength(2);
    shop.kill('SIGTERM');
    expect([await body, await shop.exited(), shop.generations]).toEqual(['ok', 'SIGTERM', []]);
    expect(shop.count('handler')).toBe(1);
  });
});

describe.concurrent('connections in the accept queue are served before', () => {
  test.for([
    ['the SDK closes the server', {}],
    ['the close option is called', { CLOSE: 'hook ran' }],
    ['a handler closes the server', { HANDLER: 'before on close' }],
  ] as const)('%s', async ([, env], { expect }) => {
    using shop = new Shop(env, { drainMs: 60_000 });
    await shop.prints('registered');
    shop.kill('SIGSTOP');
    const sockets = Array.from({ length: 120 }, () => connect(shop.port, '127.0.0.1'));
    await Promise.all(sockets.map((socket) => once(socket, 'connect')));
    const outcomes = sockets.map((socket) => {
      socket.write('GET /block HTTP/1.0\r\n\r\n');
      return socket.toArray().then((chunks) => chunks.join('').slice(-2), String);
    });
    shop.kill('SIGTERM');
    shop.kill('SIGCONT');
    expect(new Set(await Promise.all(outcomes))).toEqual(new Set(['ok']));
    expect(await shop.exited()).toBe(0);
  });
});

describe.concurrent('an instance is deregistered', () => {
  test('before the callback of server.close() exits', async ({ expect }) => {
    using shop = new Shop();
    await shop.prints('registered');
    expect([await bodyOf(shop.port, '/close'), await shop.exited()]).toEqual(['ok', 0]);
    await shop.deregisters();
  });

  test('when its worker is disconnected', async ({ expect }) => {
    using shop = new Shop({ WORKERS: '1' });
    await shop.prints('registered');
    shop.kill('SIGHUP');
    expect([await shop.exited(), shop.generations]).toEqual([0, []]);
  });

  test('by the last of the workers that share its id', async ({ expect, skip }) => {
    skip(process.platform === 'darwin', 'macOS has only one loopback address');
    using shop = new Shop({ WORKERS: '3' }, { id: 'shop-host1' });
    await shop.prints('registered', 3);
    const { generations } = shop;
    for (const [before, signal] of (['SIGUSR2', 'SIGHUP'] as const).entries()) {
      shop.kill(signal);
      await shop.prints('worker exited', before + 1);
      expect(shop.generations).toEqual(generations);
    }
    shop.kill('SIGUSR2');
    expect([await shop.exited(), shop.generations]).toEqual([0, []]);
    expect(shop.count('worker listens')).toBe(3);
  });
});
