// `rollcall run`: a program is registered while it runs, and is signalled only after it has
// drained.
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { status } from '@grpc/grpc-js';
import { describe, expect, test } from 'vitest';
import { runProgram } from '../../../../src/programs/cli/program.ts';
import { systemRuntime } from '../../../../src/programs/server/system-clock.ts';
import { watch } from '../../../../src/client/index.ts';
import type { Instance__Output } from '../../../../src/shared/schema/gen/rollcall/v1/Instance.ts';
import { clientFor } from '../../../support/client-for.ts';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { newestLevel, startFixture } from '../../api/grpc/server-fixture.ts';
import { FakeContext } from '../../../support/cli-context.ts';
import { pollUntil, until } from '../../../support/poll.ts';
import { ScriptedRegistry } from '../../../support/scripted-registry.ts';
import { startSocketRelay } from '../../../support/socket-relay.ts';
import { runAt } from './live-cli.ts';

const env = disposeAfterAll(await startFixture());

class Run {
  readonly context = Object.assign(new FakeContext(), {
    runtime: systemRuntime,
    randomHex: (bytes: number) => randomBytes(bytes).toString('hex'),
  });
  readonly host = this.context.host;
  readonly exitCode: Promise<number>;

  constructor(id: string, more = '', endpoint = env.address, line?: string, order = '') {
    this.context.environment['ROLLCALL_ENDPOINT_ORDER'] = order;
    const cmd = `run --service s --port 8080 --id ${id} ${more} -- node server.js --file=~/x`;
    this.context.environment['ROLLCALL_ENDPOINTS'] = endpoint;
    this.exitCode = runProgram((line ?? cmd).split(' ').filter(Boolean), this.context, '');
  }

  async logged(text: string): Promise<void> {
    const { err } = this.context;
    await pollUntil(() => err.some((line) => line.includes(text)), {
      what: text,
      explain: () => err.join('\n'),
    });
  }
}

const registered = (id: string) => env.node.registry.get('default', id);

/** A watcher that acknowledges each change once `act` resolves. */
function watcher(act: () => Promise<void>) {
  const stop = new AbortController();
  const client = clientFor([env.address]);
  const seen = new Map<string, Instance__Output>();
  const stopped = once(stop.signal, 'abort');
  const reading = (async () => {
    const options = { selector: {}, resumeToken: '', acknowledges: true, signal: stop.signal };
    for await (const { changes, reset } of watch(client, options)) {
      if (!reset) await Promise.race([act(), stopped]);
      for (const { kind, instance } of changes) {
        if (instance === null) continue;
        if (kind === 'PUT') seen.set(instance.instance_id, instance);
        else seen.delete(instance.instance_id);
      }
    }
  })();
  return {
    seen,
    async [Symbol.asyncDispose]() {
      stop.abort();
      await reading;
      client.close();
    },
  };
}

describe('rollcall run', () => {
  test('starts the program, registers it, and forwards SIGTERM after the drain', async () => {
    const run = new Run('polite');
    await run.logged('registered polite at 127.0.0.1:8080');
    expect(run.host.started).toEqual([['node', 'server.js', '--file=~/x']]);
    expect(registered('polite')).toMatchObject({ ttlMs: 30_000 });
    const act = Promise.withResolvers<void>();
    await using caller = watcher(() => act.promise);
    await pollUntil(() => caller.seen.has('polite'), { what: 'a caller', timeoutMs: 5000 });
    run.host.signal('SIGTERM');
    await pollUntil(() => registered('polite') === undefined, { what: 'removal', timeoutMs: 5000 });
    expect(run.host.killed, 'a watcher still uses it').toEqual([]);
    act.resolve();
    await run.logged('deregistered polite; all watchers have stopped using it');
    expect(caller.seen.has('polite')).toBe(false);
    expect(run.host.killed).toEqual(['SIGTERM']);
    run.host.end(0);
    expect(await run.exitCode).toBe(0);
    expect(run.context.out, 'stdout belongs to the program').toEqual([]);
  });

  test('G25: deregisters and drains through another node when its own is frozen', async () => {
    await using own = await startSocketRelay(env.address);
    const run = new Run('moved', '', `${own.address},${env.address}`, undefined, 'listed');
    await run.logged('registered moved');
    own.partition();
    run.host.signal('SIGTERM');
    await run.logged('deregistered moved; all watchers have stopped using it');
    run.host.end(0);
    await run.exitCode;
  });

  test('spreads over the nodes', async () => {
    await using first = await startSocketRelay(env.address);
    const context = new FakeContext();
    Object.assign(context, { runtime: { ...systemRuntime, random: () => 1.5 / 2 ** 31 } });
    const line = `run --service s --host 127.0.0.1 --port 1 --id spread --endpoints ${first.address},${env.address} -- x`;
    const exitCode = runProgram(line.split(' '), context, '');
    await pollUntil(() => registered('spread') !== undefined, { what: 'the registration' });
    context.host.end(0);
    await exitCode;
    expect(first.accepted()).toBe(0);
  });

  test('warns that requests may be aborted when the drain times out', async () => {
    const run = new Run('busy', '--drain-ms 1000');
    await run.logged('registered busy');
    await using caller = watcher(() => new Promise(() => undefined));
    await pollUntil(() => caller.seen.has('busy'), { what: 'a caller', timeoutMs: 5000 });
    run.host.signal('SIGTERM');
    await run.logged('be using it after 1000 ms, so stopping the program may abort requests');
    run.host.end(0);
    await run.exitCode;
  });

  test.for([
    [139, 'crashed: the program exited with code 139'],
    [143, 'the program exited with code 143'],
    [0, 'the program exited with code 0'],
  ] as const)(
    'deregisters a program that exits with %i, and returns that code',
    async ([code, reason]) => {
      const run = new Run('crashing');
      await run.logged('registered crashing');
      run.host.end(code);
      expect(await run.exitCode).toBe(code);
      using client = clientFor([env.address]);
      const { entries } = await client.history({ instance_id: 'crashing', page_size: 1 });
      expect(entries).toMatchObject([{ change: { reason } }]);
      expect(registered('crashing')).toBeUndefined();
      expect(run.context.err.at(-1)).toBe('rollcall: deregistered crashing');
    },
  );

  test('forwards a second signal and non-terminating signals immediately', async () => {
    const run = new Run('hurried');
    await run.logged('registered hurried');
    await using caller = watcher(() => new Promise(() => undefined));
    await pollUntil(() => caller.seen.has('hurried'), { what: 'a caller', timeoutMs: 5000 });
    run.host.signal('SIGHUP');
    run.host.signal('SIGINT');
    run.host.signal('SIGINT');
    await pollUntil(() => registered('hurried') === undefined, { what: 'end', timeoutMs: 5000 });
    expect(run.host.killed, 'a duplicate signal is ignored').toEqual(['SIGHUP']);
    await pollUntil(
      () => {
        run.host.signal('SIGTERM');
        return run.host.killed.length > 1;
      },
      { what: 'the signal', timeoutMs: 5000 },
    );
    run.host.end(130);
    expect(await run.exitCode).toBe(130);
    expect(run.host.killed, 'the first signal is dropped').not.toContain('SIGINT');
  });

  test('runs without a registry, reports that, and does not delay the program', async () => {
    const run = new Run('alone', '--drain-ms 1000', '127.0.0.1:1');
    await run.logged('not registered yet, retrying: 127.0.0.1:1 refused the connection');
    run.host.signal('SIGTERM');
    await pollUntil(() => run.host.killed.length > 0, { what: 'the signal', timeoutMs: 8000 });
    run.host.end(143);
    expect(await run.exitCode).toBe(143);
  });

  test('reports once that the instance will expire by TTL', async () => {
    await using registry = await ScriptedRegistry.start(({ method }) =>
      method === 'Deregister'
        ? { kind: 'error', code: status.PERMISSION_DENIED, details: 'no' }
        : { kind: 'ok', message: { generation: 1, heartbeat_interval_ms: 10_000 } },
    );
    const run = new Run('kept', '--host h', registry.endpoint);
    await run.logged('registered kept');
    run.host.signal('SIGTERM');
    await pollUntil(() => run.host.killed.length > 0, { what: 'the signal', timeoutMs: 5000 });
    run.host.end(0);
    expect(await run.exitCode).toBe(0);
    expect(run.context.err.slice(1)).toEqual([
      'rollcall: not deregistered, it will expire by TTL: no',
    ]);
  });

  test('stops a program whose registration is rejected', async () => {
    const run = new Run('refused', '--zone ' + 'z'.repeat(200));
    await run.logged('the registration was rejected, stopping the program');
    expect(run.host.killed).toEqual(['SIGTERM']);
    run.host.end(143);
    expect(await run.exitCode).toBe(2);
    expect(run.context.err.at(-1)).toBe('rollcall: --zone: 200 bytes, limit 128');
  });

  test.for([
    ['late', ''],
    ['limited', '--port-wait 10m'],
  ] as const)('keeps a program starting while its port is closed: %s', async ([id, flags]) => {
    const run = new Run(id, flags);
    let skippedMs = 0;
    Object.assign(run.context, {
      runtime: { ...systemRuntime, now: () => systemRuntime.now() + skippedMs },
    });
    let state: 'open' | 'closed' = 'closed';
    run.host.probePort = () => {
      skippedMs ||= 50_000;
      return Promise.resolve(state);
    };
    await run.logged(`registered ${id}`);
    expect(registered(id)?.status).toBe('starting');
    if (id === 'late') state = 'open';
    else skippedMs = 600_000;
    await run.logged('is serving');
    expect(registered(id)?.status).toBe('healthy');
    run.host.end(0);
    await run.exitCode;
  });

  test('makes a program healthy after --port-wait, because its port may be redirected', async () => {
    const run = new Run('redirected', '--port-wait 30s');
    let skippedMs = 0;
    const runtime = { ...systemRuntime, now: () => systemRuntime.now() + skippedMs };
    Object.assign(run.context, { runtime });
    run.host.probePort = () => {
      skippedMs = 31_000;
      return Promise.resolve('closed');
    };
    await run.logged('registered redirected');
    expect(registered('redirected')?.status).toBe('healthy');
    // A deployment must not go on, because the port is more likely wrong than redirected.
    const wait = 'instances s --healthy --meta rollcall.port-closed=true --wait 10ms';
    expect(await runAt(env.address, wait)).toMatchObject({
      exitCode: 1,
      err: expect.stringContaining('redirected did not open port 8080'),
    });
    run.host.end(0);
    await run.exitCode;
  });

  test('registers nothing before the program accepts connections', async () => {
    const run = new Run('slow');
    run.host.listens = false;
    await pollUntil(() => run.host.started.length > 0, { what: 'its start', timeoutMs: 5000 });
    expect(run.context.err).toEqual([]);
    run.host.listens = true;
    await run.logged('registered slow');
    run.host.end(0);
    await run.exitCode;
  });

  test.for([
    'run --service s --port 8080 --version v2 --ttl 30s --id apart node --port 9 --version',
    'run --service s --port 8080 --id apart node --port 9 --version',
    'run --service s --port=8080 --if-absent --id apart -- node --port 9 --version',
    '--namespace default run --service s --port 8080 --id apart node --port 9 --version',
  ])('passes the program its own options in %s', async (line) => {
    const run = new Run('apart', '', env.address, line);
    await run.logged('registered apart at 127.0.0.1:8080');
    expect(run.host.started).toEqual([['node', '--port', '9', '--version']]);
    run.host.end(0);
    expect(await run.exitCode).toBe(0);
  });

  test.for([
    ['run --service s --port 1', 'no program to run: put it after --, as in rollcall run '],
    ['run --service s --port 1 --', 'no program to run: put it after --, as in rollcall run '],
    ['run --srvice s --port 1 ls', "unknown option '--srvice' (Did you mean --service?)"],
    ['run --service s --port 1 --json -- ls', '--json: not supported by run'],
    ['run --file - -- ls', '--file: run cannot read standard input'],
    ['run --service s --port 1 --stop-signal STOP ls', 'It must be a signal that stops a program'],
    ['run --service s --port 1 --stop-signal 0 ls', 'It must be a signal that stops a program'],
    ['run --service s --port 1 --kill-after soon ls', 'It must be 0 to 3600000 milliseconds'],
    ['run --port 1 -- ls', '--service: required'],
  ])('rejects %s', async ([line = '', message = '']) => {
    const context = new FakeContext();
    expect(await runProgram(line.split(' '), context, '')).toBe(2);
    expect(context.err.join('\n')).toContain(message);
    expect(context.host.started).toEqual([]);
  });
});

/** Runs an instance of `s` that NAME selects by its label. Only NAME is protected. */
async function runSelected(name: string, id: string, flags = ''): Promise<Run> {
  await newestLevel(env.node);
  await runAt(env.address, `define ${name} --select app=${name}`);
  await runAt(env.address, 'protect s --off');
  const run = new Run(id, `--meta app=${name} ${flags}`);
  await run.logged(`registered ${id}`);
  return run;
}

async function exitOnSignal(run: Run): Promise<number> {
  await until('the stop signal', () => run.host.killed.length > 0);
  run.host.end(0);
  return run.exitCode;
}

describe('the last instance of a protected service', () => {
  test.for([
    ['--restart-timeout 0', 0, 'so callers will have none'],
    ['--wait-for-successor 0', 1, 'and has no successor'],
    ['--wait-for-successor 500ms', 1, 'and has no successor'],
  ] as const)(
    'with %s drains with a warning, and exits with %i',
    async ([flags, exitCode, effect]) => {
      const run = await runSelected('pay', 'last', flags);
      run.host.signal('SIGTERM');
      await run.logged(`warning: last is the last instance of default/pay, ${effect}`);
      expect(await exitOnSignal(run)).toBe(exitCode);
      expect(registered('last')).toBeUndefined();
    },
  );

  test('does not warn of a restart that callers wait for', async () => {
    const run = await runSelected('pay', 'restarting');
    run.host.signal('SIGTERM');
    await run.logged(
      'restarting is the last instance of default/pay; callers hold requests for up to 30000 ms',
    );
    expect(await exitOnSignal(run)).toBe(0);
    expect(run.context.err.join()).not.toContain('warning');
  });

  test('waits for a successor and sends heartbeats, also if two instances stop at once', async () => {
    const flags = '--wait-for-successor 10m --ttl-ms 6s';
    const runs = [await runSelected('cart', 'c0', flags), await runSelected('cart', 'c1', flags)];
    for (const run of runs) run.host.signal('SIGTERM');
    await until('the first stop', () => runs.some(({ host }) => host.killed.length > 0));
    const last = runs.findIndex(({ host }) => host.killed.length === 0);
    await runs[last]?.logged('last instance of default/cart; waiting up to 600000 ms');
    const heartbeatMs = async () => (await env.node.lastHeartbeat('default', `c${last}`, {})) ?? 0;
    const beforeMs = await heartbeatMs();
    await until('a heartbeat', async () => (await heartbeatMs()) > beforeMs + 500);
    expect(runs[last]?.host.killed).toEqual([]);

    const successor = await runSelected('cart', 'c2', flags);
    expect(await Promise.all(runs.map(exitOnSignal))).toEqual([0, 0]);
    successor.host.signal('SIGTERM');
    await successor.logged('waiting up to');
    successor.host.end(3);
    expect(await successor.exitCode, "the program's exit ends the wait").toBe(3);
    expect(registered('c2')).toBeUndefined();
  });
});

test('--restart-timeout travels in the record', async () => {
  const run = new Run('restarts', '--restart-timeout 10s --meta team=x');
  await run.logged('registered');
  const { out } = await runAt(env.address, 'get restarts');
  expect(out).toContain('rollcall.restart-timeout-ms=10000 team=x');
  run.host.end(0);
  expect(await run.exitCode).toBe(0);
});
