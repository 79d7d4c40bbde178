// `rollcall maintenance on|off --host` against a real node.
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { watch } from '../../../../src/client/index.ts';
import { TokenSource } from '../../../../src/client/core/connection/token-source.ts';
import type { Instance__Output } from '../../../../src/shared/schema/gen/rollcall/v1/Instance.ts';
import { clientFor } from '../../../support/client-for.ts';
import { startTokenFixture } from '../../../support/token-fixture.ts';
import { startFixture, unprotect } from '../../api/grpc/server-fixture.ts';
import { runAt } from './live-cli.ts';

const hosts = {
  'web-3.example': ['127.0.0.3'],
  pool: ['127.0.0.3', '127.0.0.4'],
  slow: 'EAI_AGAIN',
};

async function setup() {
  const env = await startFixture();
  await unprotect(env.node);
  const client = clientFor([env.address]);
  const cli = (line: string) => runAt(env.address, line, { hosts });
  return {
    cli,
    client,
    put: (id: string, host = '127.0.0.3', more = '') =>
      cli(`register --service pay --id ${id} --host ${host} --port 80 --permanent ${more}`),
    async inMaintenance(): Promise<readonly string[]> {
      const instances: Instance__Output[] = JSON.parse(
        (await cli('instances -A --json')).out,
      ).instances;
      return instances.filter((one) => one.maintenance).map((one) => one.instance_id);
    },
    /** Opens a watch that holds drains until the next message is requested. */
    async watcher(signal: AbortSignal) {
      const messages = watch(client, { selector: {}, resumeToken: '', acknowledges: true, signal });
      await messages.next();
      return messages;
    },
    async [Symbol.asyncDispose]() {
      client.close();
      await env[Symbol.asyncDispose]();
    },
  };
}

test('on covers every namespace and spelling of the machine, and no other machine', async () => {
  await using env = await setup();
  await env.put('address', '127.0.0.3', '-n prod');
  await env.put('mapped', '::ffff:7f00:3');
  await env.put('named', 'web-3.example');
  await env.put('west:a', '127.0.0.3', '--meta rollcall.mirror=west');
  await env.put('other', '127.0.0.4');
  await env.put('pooled', 'pool');
  await env.cli('define front -n prod --from pay');
  const { exitCode, out, err } = await env.cli('maintenance on --host WEB-3.example.');
  expect([exitCode, out.split('\n').at(-1)]).toEqual([
    0,
    'web-3.example: drained 4 instances; safe to reboot',
  ]);
  expect(await env.inMaintenance()).toEqual([
    'mapped',
    'named',
    'west:a',
    'address@front',
    'address',
  ]);
  for (const text of ['add --host pool', 'mirror west']) expect(err).toContain(text);
  await env.cli('maintenance off --host 127.0.0.3');
  expect(await env.inMaintenance()).toEqual([]);

  expect(await env.cli('maintenance on --host pol')).toMatchObject({
    exitCode: 1,
    err: expect.stringContaining('no instance is registered on pol (Did you mean pool?)'),
  });
  expect((await env.cli('maintenance on --host pol --ignore-not-found')).exitCode).toBe(0);
});

test('on includes the instances of an agent at the address of the machine', async () => {
  await using env = await setup();
  const instance = {
    service_name: 'pay',
    instance_id: 'container',
    host: '127.0.0.9',
    port: 80,
    permanent: true,
  };
  await env.client.register({
    instance: { ...instance, origin: { source: 'consul', agent: '127.0.0.3' } },
  });
  expect((await env.cli('maintenance on --host web-3.example')).exitCode).toBe(0);
  expect(await env.inMaintenance()).toEqual(['container']);
});

test('on does not report a machine as safe while DNS does not respond', async () => {
  await using env = await setup();
  await env.put('address');
  await env.put('named', 'slow');
  expect(await env.cli('maintenance on --host 127.0.0.3')).toMatchObject({
    exitCode: 1,
    err: expect.stringContaining('is not safe to reboot: DNS did not respond for 1 host name'),
  });
  expect((await env.cli('maintenance on --host 127.0.0.3 --no-resolve')).exitCode).toBe(0);
});

test('on waits for watchers, and also drains an instance that registers meanwhile', async () => {
  await using env = await setup();
  await env.put('early');
  const stop = new AbortController();
  const messages = await env.watcher(stop.signal);
  const draining = env.cli('maintenance on --host 127.0.0.3 -o json');
  while (!(await messages.next()).value?.changes.some(({ instance }) => instance?.maintenance));
  await env.put('late');
  const acknowledging = (async () => {
    while ((await messages.next()).done !== true);
  })();
  expect(JSON.parse((await draining).out)).toMatchObject({
    complete: true,
    results: [
      { instance_id: 'early', outcome: 'on', watchers_pending: 0 },
      { instance_id: 'late', outcome: 'on', watchers_pending: 0 },
    ],
  });
  stop.abort();
  await acknowledging;
});

test('on fails if a watcher is pending at the timeout', async () => {
  await using env = await setup();
  await env.put('a');
  const messages = await env.watcher(new AbortController().signal);
  const { exitCode, out, err } = await env.cli('maintenance on --host 127.0.0.3 --drain-ms 1s');
  await messages.return();
  expect([exitCode, out]).toEqual([
    1,
    expect.stringMatching(
      /^default\/a: maintenance is on; 1 watcher may still be using it \(.+\)$/,
    ),
  ]);
  expect(err).toContain('127.0.0.3 is not safe to reboot');
});

const SINGLE = [
  'deregister a',
  'deregister default/a',
  'set-status a draining',
  'maintenance on a',
];

test.for(SINGLE)('%s waits for watchers by default, and fails at the timeout', async (line) => {
  await using env = await setup();
  await env.put('a');
  await env.put('b');
  const stop = new AbortController();
  const messages = await env.watcher(stop.signal);
  expect(await env.cli(`${line} --drain-ms 0`)).toMatchObject({ exitCode: 0 });
  let hasReturned = false;
  const waiting = env.cli(line).finally(() => {
    hasReturned = true;
  });
  expect(await env.cli(`${line} --drain-ms 1s`)).toEqual({
    exitCode: 1,
    out: expect.stringContaining('1 watcher may still be using it'),
    err: expect.stringContaining('is incomplete after 1000 ms'),
  });
  expect(hasReturned).toBe(false);
  const acknowledging = (async () => {
    while ((await messages.next()).done !== true);
  })();
  expect((await waiting).exitCode).toBe(0);
  stop.abort();
  await acknowledging;
});

test('off keeps maintenance that an operator set during host maintenance', async () => {
  await using env = await setup();
  for (const [at, id] of ['corrupt', 'plain', 'intact'].entries())
    await env.put(id, '127.0.0.3', `--port ${81 + at}`);
  await env.cli('maintenance on --host 127.0.0.3');
  expect((await env.cli('maintenance on corrupt --reason disk')).exitCode).toBe(0);
  expect((await env.cli('maintenance on plain')).exitCode).toBe(0);
  await env.cli('maintenance on --host 127.0.0.3');
  await env.cli('deregister plain');
  const { exitCode, out } = await env.cli('maintenance off --host 127.0.0.3');
  expect(exitCode).toBe(0);
  expect(out).toContain('default/corrupt: maintenance stays on: set separately');
  await env.put('plain', '127.0.0.3', '--port 82');
  expect(await env.inMaintenance()).toEqual(['corrupt', 'plain']);
  expect((await env.cli('history')).out).toContain('separate_maintenance: disk');
});

test('off follows restarts and removals, and keeps maintenance that was set separately', async () => {
  await using env = await setup();
  await env.put('broken', '127.0.0.3', '--port 81');
  for (const id of ['absent', 'moved', 'old-0000aaaa']) await env.put(id);
  await env.cli('maintenance on broken');
  await env.cli('maintenance on --host 127.0.0.3 --reason kernel');
  await env.cli('deregister absent old-0000aaaa');
  await env.put('new-0000bbbb');
  await env.put('moved', '127.0.0.4');
  expect(await env.inMaintenance()).toEqual(['broken', 'moved', 'new-0000bbbb']);

  const { exitCode, out } = await env.cli('maintenance off --host 127.0.0.3');
  expect(exitCode).toBe(0);
  expect(out).toContain('default/broken: maintenance stays on: set separately');
  await env.put('absent');
  expect(await env.inMaintenance()).toEqual(['broken']);
  await env.cli('maintenance off --host 127.0.0.3 --force');
  expect(await env.inMaintenance()).toEqual([]);
});

test('a token that cannot see every instance in scope changes nothing', async () => {
  await using env = await startTokenFixture();
  await env.put('a', 80);
  const cli = (line: string) =>
    runAt(env.address, `maintenance on --host 127.0.0.1 --token-file ${env.file} ${line}`);
  const denied = { exitCode: 1, out: '', err: expect.stringContaining('nothing was changed') };
  await env.issue('service', 'operate:default/pay,backup:*');
  expect(await cli('-n default')).toEqual(denied);
  await env.issue('team', 'operate:def*/*');
  expect(await cli('')).toEqual(denied);
  expect((await cli('-n default --force')).out).toContain(
    'drained 1 instance in namespace default only',
  );
});

test('on fails while an unresolvable short name may be the same machine', async () => {
  await using env = await setup();
  await env.put('named', 'web-3.example');
  await env.put('short', 'web-3');
  const line = 'maintenance on --host web-3.example';
  expect(await env.cli(line)).toMatchObject({
    exitCode: 1,
    err: expect.stringContaining('not safe to reboot: web-3 may be the same machine'),
  });
  expect(await env.inMaintenance()).toEqual(['named']);
  expect((await env.cli(`${line} --no-resolve`)).exitCode).toBe(0);
  expect((await env.cli(`${line} --host web-3`)).exitCode).toBe(0);
  expect(await env.inMaintenance()).toEqual(['named', 'short']);
});

test('the reads of a machine omit other machines, and cover a name that only the audit log has', async () => {
  await using env = await setup();
  await env.put('named', 'web-3.example');
  await env.put('idle', '127.0.0.5');
  await env.put('other', '127.0.0.4');
  await env.cli('maintenance on --host 127.0.0.3');
  await env.cli('maintenance on --host 127.0.0.4');
  await env.client.deregister({ instance_id: 'named' });
  const { client } = env;
  const { instances } = await client.listInstances({ hosts: ['::ffff:7f00:4'] });
  expect(instances.map((one) => one.instance_id)).toEqual(['other']);
  expect((await client.listHostNames({})).names).toEqual([]);
  expect((await client.listHostNames({ with_past_maintenance: true })).names).toEqual([
    'web-3.example',
  ]);
  const { entries } = await client.history({ maintenance_hosts: ['WEB-3.example', '127.0.0.5'] });
  expect(entries.map(({ change }) => change?.instance?.instance_id)).toEqual([
    'named',
    'named',
    'named',
  ]);
  await env.cli('maintenance off --host 127.0.0.3');
  await env.put('named', 'web-3.example');
  expect(await env.inMaintenance()).toEqual(['other']);
});

test('the reads of a machine reveal nothing outside the visible scope', async () => {
  await using env = await startTokenFixture();
  for (const [namespace, service_name] of [
    ['default', 'pay'],
    ['shop', 'web'],
    ['shop', 'hidden'],
    ['hidden', 'hidden'],
  ] as const) {
    const target = { namespace, instance_id: service_name };
    const host = `${namespace}-${service_name}.invalid`;
    await env.admin.register({
      instance: { ...target, service_name, host, port: 80, permanent: true },
    });
    await env.admin.setStatus({ ...target, maintenance: 'ON', force: true });
    await env.admin.setStatus({ ...target, maintenance: 'OFF' });
  }
  await env.issue('team', 'read:default/*,read:shop/web');
  const token = new TokenSource(
    { sourceName: 'token', from: readFileSync(env.file, 'utf8') },
    () => 0,
  );
  using client = clientFor([env.address], { token });
  const { names } = await client.listHostNames({ with_past_maintenance: true });
  expect(names).toEqual(['default-pay.invalid']);
  const wanted = ['shop-web.invalid', 'shop-hidden.invalid', 'hidden-hidden.invalid'];
  const { instances } = await client.listInstances({ selector: { namespace: '*' }, hosts: wanted });
  expect(instances.map((one) => one.instance_id)).toEqual(['web']);
  const { entries } = await client.history({ namespace: '*', maintenance_hosts: wanted });
  expect(new Set(entries.map(({ change }) => change?.instance?.instance_id))).toEqual(
    new Set(['web']),
  );
});

test('off finds a removed instance whose changes are in full blocks of the audit log', async () => {
  await using env = await setup();
  await env.put('gone');
  await env.cli('maintenance on --host 127.0.0.3');
  await env.client.deregister({ instance_id: 'gone' });
  const instances = Array.from({ length: 200 }, (_, at) => ({
    service_name: 'other',
    instance_id: `other-${at}`,
    host: '127.0.0.4',
    port: 1000 + at,
  }));
  await env.client.registerBatch({ instances, request_id: 'others' });
  expect((await env.cli('maintenance off --host 127.0.0.3')).out).toContain(
    'default/gone: maintenance is off',
  );
});
