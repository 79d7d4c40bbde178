// `rollcall proxy` against a real node: logging, routing and shutdown.
import { describe, expect, test } from 'vitest';
import { runProgram } from '../../../../src/programs/cli/program.ts';
import { systemRuntime } from '../../../../src/programs/server/system-clock.ts';
import { rpc } from '../../../support/grpc-client.ts';
import { instance, startFixture } from '../../api/grpc/server-fixture.ts';
import { dialTo, rawInstance, received, tcpInstance } from '../proxy/proxy-fixture.ts';
import { FakeContext } from '../../../support/cli-context.ts';
import { pollUntil } from '../../../support/poll.ts';
import { freePorts } from '../../../support/free-ports.ts';

class Run {
  readonly context = Object.assign(new FakeContext(), { runtime: systemRuntime });
  readonly exitCode: Promise<number>;

  constructor(line: string, endpoint: string) {
    this.context.environment['ROLLCALL_ENDPOINTS'] = endpoint;
    this.exitCode = runProgram(`proxy ${line}`.split(' '), this.context, '');
  }

  /** Resolves with the text that the pattern captures from a log line. */
  async logged(pattern: RegExp): Promise<string> {
    const { out, err } = this.context;
    const found = (): string | undefined =>
      [...out, ...err].flatMap((line) => pattern.exec(line)?.slice(-1) ?? [])[0];
    await pollUntil(() => found() !== undefined, {
      what: String(pattern),
      timeoutMs: 10_000,
      explain: () => [...out, ...err].join('\n'),
    });
    return found() ?? '';
  }
}

describe('rollcall proxy', () => {
  test('routes to instances until they deregister, and stops on a signal', async () => {
    await using env = await startFixture();
    await using first = await tcpInstance((socket) => socket.end('first'));
    await using second = await tcpInstance((socket) => socket.end('second'));
    const put = (id: string, port: number): Promise<unknown> => {
      const record = instance({ instance_id: id, service_name: 's', host: '127.0.0.1', port });
      return rpc(env.registry(), 'register', { instance: record });
    };
    await put('s1', first.port);
    const [metrics = 0] = await freePorts(1);
    const options = `--service s --listen 127.0.0.1:0 --metrics 127.0.0.1:${metrics}`;
    const run = new Run(options, env.address);
    await run.logged(/^(ready)$/);
    const port = Number(await run.logged(/^127\.0\.0\.1:(\d+) forwards to s$/));
    expect(await received(dialTo(port).end())).toBe('first');
    await put('s2', second.port);
    // The response confirms that no watcher, including the proxy, still uses the instance.
    const drained = await rpc(env.registry(), 'deregister', {
      instance_id: 's1',
      drain: { timeout_ms: 10_000 },
    });
    expect(drained).toMatchObject({ watchers_pending: 0 });
    for (let i = 0; i < 5; i += 1) {
      expect(await received(dialTo(port).end())).toBe('second');
    }
    const text = await (await fetch(`http://127.0.0.1:${metrics}/metrics`)).text();
    const labels = '{namespace="default",service="s",port=""}';
    expect(text).toContain(`\nrollcall_proxy_connections_total${labels} 6\n`);
    run.context.interrupt();
    expect(await run.exitCode).toBe(0);
    expect(run.context.out.at(-1)).toBe('ended');
    expect(run.context.err).toEqual([]);
  });

  test('serves every service and named port at its virtual address', async () => {
    await using env = await startFixture();
    await using first = await tcpInstance((socket) => socket.end('first'));
    await using metrics = await tcpInstance((socket) => socket.end('metrics'));
    await using second = await tcpInstance((socket) => socket.end('second'));
    const put = (service: string, port: number, ports = {}): Promise<unknown> => {
      const ids = { instance_id: `${service}1`, service_name: service };
      const record = instance({ ...ids, host: '127.0.0.1', port, ports });
      return rpc(env.registry(), 'register', { instance: record });
    };
    await put('one', first.port, { metrics: metrics.port });
    const run = new Run('--json', env.address);
    await run.logged(/"event":"(ready)"/);
    const served = async (name: string): Promise<string> => {
      const [service, port] = name.split(':');
      const named = `"service":"${service}"${port === undefined ? '' : `,"port":"${port}"`}`;
      const address = await run.logged(new RegExp(`"listening",.*${named},"address":"([^"]+)"`));
      const [host = '', number = ''] = address.split(':');
      expect(host).toMatch(/^127\.(6[4-9]|7\d)\./);
      return received(dialTo(Number(number), host).end());
    };
    expect(await served('one')).toBe('first');
    expect(await served('one:metrics')).toBe('metrics');
    await put('two', second.port);
    expect(await served('two')).toBe('second');
    await put('one', first.port, { metrics: metrics.port, late: second.port });
    expect(await served('one:late')).toBe('second');
    run.context.interrupt();
    expect(await run.exitCode).toBe(0);
  });

  test('routes by host name to a service that appears after it has started', async () => {
    await using env = await startFixture();
    await using server = await rawInstance((socket) => socket.end('HTTP/1.1 204 Late\r\n\r\n'));
    const [metrics = 0] = await freePorts(1);
    const run = new Run(`--http --listen 127.0.0.1:0 --metrics 127.0.0.1:${metrics}`, env.address);
    await run.logged(/^(ready)$/);
    const port = await run.logged(/^127\.0\.0\.1:(\d+) forwards to every service /);
    const get = (host: string): Promise<string> =>
      received(dialTo(Number(port)).end(`GET / HTTP/1.1\r\nHost: ${host}\r\n\r\n`));
    expect(await get('late')).toContain('there is no service late');
    const record = instance({ service_name: 'late', host: '127.0.0.1', port: server.port });
    await rpc(env.registry(), 'register', { instance: record });
    const isServed = async (): Promise<boolean> => (await get('late')).includes('204 Late');
    await pollUntil(isServed, { what: 'the new service', timeoutMs: 10_000 });
    expect(await get('other')).toContain('503');
    const text = await (await fetch(`http://127.0.0.1:${metrics}/metrics`)).text();
    expect(text).toContain('requests_total{namespace="default",service="late",port=""} 1\n');
    expect(new Set(text.match(/service="[^"]*"/g))).toEqual(
      new Set(['service="late"', 'service="*"']),
    );
    run.context.interrupt();
    expect(await run.exitCode).toBe(0);
  });

  test('reports a missing service, and waits for it', async () => {
    await using env = await startFixture();
    const record = instance({ instance_id: 'p', service_name: 'payment' });
    await rpc(env.registry(), 'register', { instance: record });
    const run = new Run('--service paymnt', env.address);
    await run.logged(/^(ready)$/);
    expect(run.context.err).toEqual([
      'There is no service paymnt in namespace default. Did you mean payment?',
    ]);
    run.context.interrupt();
    expect(await run.exitCode).toBe(0);
  });

  test('reports that no instance has the named port', async () => {
    await using env = await startFixture();
    const record = instance({ instance_id: 'p', service_name: 'payment', ports: { admin: 9000 } });
    await rpc(env.registry(), 'register', { instance: record });
    const run = new Run('--service payment:metrics --service payment:admin', env.address);
    await run.logged(/^(ready)$/);
    expect(run.context.err).toEqual([
      'No instance of payment has a port named metrics. They have admin.',
    ]);
    run.context.interrupt();
    expect(await run.exitCode).toBe(0);
  });

  test.each([
    ['--listen 127.0.0.1:0', '--listen: one is needed for each --service, as in --service payment'],
    ['--listen 127.0.0.1:0', 'or add --http to route by host name'],
    ['--http --service a --service b --listen 127.0.0.1:0', 'one is needed for each --service'],
    ['--namespace A', '--namespace: invalid name "A"'],
    ['--service S_1 --listen 127.0.0.1:0', '--service: invalid name "S_1"'],
    ['--service 127.0.0.1:80', '--service: "127.0.0.1:80" is an address: use a service name'],
    ['--affinity header', 'Use source, cookie, cookie:NAME or header:NAME.'],
    ['--affinity header:a;b', 'Use source, cookie, cookie:NAME or header:NAME.'],
    ['--affinity cookie:sid', '--affinity: cookie requires --http'],
    ['lookshop', 'Pass the service name with --service.'],
    ['--service s --listen 8080', '--listen: "8080" has no port'],
    ['--service s --listen 127.0.0.1:0 --policy quick', "'--policy <name>' argument 'quick'"],
  ])('%s is rejected', async (line, problem) => {
    const run = new Run(line, '127.0.0.1:1');
    expect(await run.exitCode).toBe(2);
    expect(run.context.err.join('\n')).toContain(problem);
  });
});
