// `rollcall define`, `split`, `failover`, `definitions` and `undefine` against a real node.
import { expect, test } from 'vitest';
import type { Definition__Output } from '../../../../src/shared/schema/gen/rollcall/v1/Definition.ts';
import { startTokenFixture } from '../../../support/token-fixture.ts';
import { startFixture, unprotect } from '../../api/grpc/server-fixture.ts';
import { runAt } from './live-cli.ts';

const manifest = (name: string, ports: string): string =>
  `kind: Service\nmetadata: {name: ${name}}\nspec: {selector: {app: pay}, ports: [${ports}]}\n`;

async function setup() {
  const env = await startFixture();
  await unprotect(env.node);
  const cli = (line: string, file = '') => runAt(env.address, line, { files: { f: file } });
  for (const version of ['v1', 'v2']) {
    const flags = `--id ${version} --service-version ${version} --meta app=pay`;
    await cli(`register --service pay --host 127.0.0.1 --port 8080 ${flags}`);
  }
  const stored = async (): Promise<Definition__Output[]> =>
    JSON.parse((await cli('definitions --json')).out).definitions;
  return { cli, stored, [Symbol.asyncDispose]: () => env[Symbol.asyncDispose]() };
}

test('each command changes only its own part, and a Definition file replaces all', async () => {
  await using env = await setup();
  await env.cli('define web --from pay');
  await env.cli('split web v2=10%');
  await env.cli('failover web west --min-healthy 2');
  expect(await env.cli('define --file f', manifest('web', '{port: 80, targetPort: 81}'))).toEqual({
    exitCode: 0,
    out: [
      'web: updated, 2 of 2 instances healthy',
      '  selector   app=pay from pay',
      '  ports      80:81',
      '  split      version v2: 10%, 1 healthy',
      '  split      others: 90%, 1 healthy',
      '  failover   west, below 2 healthy instances',
      '  traffic    version v1: 90% -> 90%',
      '  traffic    version v2: 10% -> 10%',
    ].join('\n'),
    err: expect.stringContaining('no instance is registered under the failover service west'),
  });
  expect((await env.cli('define web --port 80:81')).out).toMatch(/^web: unchanged/);
  await env.cli('define --file f', 'name: web\nfailover: [pay]');
  expect((await env.cli('definitions web')).out).toMatch(
    /^web: version 5 of .*\n {2}failover {3}pay \(active\), below 1 healthy instance$/,
  );
});

test('history shows the changes of a definition among those of its instances', async () => {
  await using env = await setup();
  await env.cli('failover web west');
  await env.cli('define web --from pay');
  expect((await env.cli('history --service web')).out.split('\n').slice(1)).toEqual([
    expect.stringContaining('v2@web'),
    expect.stringContaining('v1@web'),
    expect.stringContaining('definition 2: selects all instances from pay; failover to west'),
    expect.stringContaining('definition 1: failover to west'),
  ]);
});

test('history reports when a failover began and ended, whatever else its copies do', async () => {
  await using env = await setup();
  const register = (id: string) =>
    env.cli(`register --service west --host 127.0.0.2 --port 80 --id ${id}`);
  await register('w1');
  await env.cli('define web --from pay');
  await env.cli('failover web west');
  // A user's reason is not evidence of a failover.
  await env.cli('maintenance on v1 --reason failover');
  await env.cli('deregister v2');
  await register('w2');
  await env.cli('deregister w1');
  const events = async (flags = '') =>
    (await env.cli(`history --service web ${flags}`.trim())).out.match(/failover to \w+ [be]\w+/g);
  expect(await events()).toEqual(['failover to west began']);
  expect(await events('--limit 2')).toBeNull();
  await env.cli('maintenance off v1');
  expect(await events()).toEqual(['failover to west ended', 'failover to west began']);
  expect((await env.cli('history --service web')).out).toMatch(
    /w2@web +removed.* failover ended$/m,
  );
  expect((await env.cli('history w2@web')).out).toContain('no longer selected or needed');
  expect((await env.cli('history w2@web --json')).out).toContain('"no_longer_matches"');
  // The addition of the last copy is beyond the limit.
  expect(await events('--limit 2')).toEqual(['failover to west ended']);
  await env.cli('undefine web');
  expect(JSON.parse((await env.cli('history --json')).out).failovers).toMatchObject([
    { kind: 'ended', service_name: 'web', failover_services: ['west'] },
    { kind: 'began', service_name: 'web', failover_services: ['west'] },
  ]);
});

test('a subset with 0% is shown as out of rotation, not as unhealthy', async () => {
  await using env = await setup();
  expect((await env.cli('split pay v2=0')).out).toContain('version v2: 0%, out of rotation\n');
  expect((await env.cli('explain --service pay')).out).toContain(
    'It sends 0% to version v2 (out of rotation), 100% to others (1 healthy).',
  );
});

test('the instances outside a subset with 100% are shown as on standby', async () => {
  await using env = await setup();
  expect((await env.cli('split pay v2=100')).out).toContain('others: 0%, on standby');
  expect((await env.cli('split pay v1=50 v2=50')).out).not.toContain('others');
});

test('concurrent commands keep each other’s changes', async () => {
  await using env = await setup();
  const lines = [
    'split web v2=5',
    'failover web pay',
    'define web --port 80',
    'define web --from a',
  ];
  const results = await Promise.all(lines.map((line) => env.cli(line)));
  expect(results.map(({ exitCode }) => exitCode)).toEqual([0, 0, 0, 0]);
  expect(await env.stored()).toMatchObject([
    {
      split: [{ percent: 5 }],
      failover: ['pay'],
      ports: [{ port: 80 }],
      selector: { services: ['a'] },
    },
  ]);
});

test('--off removes its part, and the definition with its last part', async () => {
  await using env = await setup();
  await env.cli('split pay v2=10');
  await env.cli('failover pay west --min-healthy 2');
  await env.cli('failover pay --off');
  expect(await env.stored()).toMatchObject([{ split: [{}], failover: [], min_healthy: 1 }]);
  expect((await env.cli('split pay --off')).out).toMatch(/^pay: definition removed\n/);
  expect(await env.stored()).toEqual([]);
  expect(await env.cli('undefine pay')).toMatchObject({
    exitCode: 0,
    out: 'pay: has no definition',
  });
});

test('--dry-run shows the result and changes nothing', async () => {
  await using env = await setup();
  await env.cli('split pay v2=10');
  const before = await env.stored();
  expect((await env.cli('define web --select app=pay --dry-run')).out).toMatch(
    /^web: definition created \(dry run\), 2 of 2 instances healthy/,
  );
  expect((await env.cli('undefine pay --dry-run')).out).toMatch(
    /^pay: definition removed \(dry run\)\n/,
  );
  expect(await env.stored()).toEqual(before);
});

test('the JSON output restores the definitions, but needs --force if they have changed', async () => {
  await using env = await setup();
  await env.cli('define web --select app=pay --port http=80:8080,admin=90:admin');
  await env.cli('split pay v2=10');
  const { out: exported } = await env.cli('definitions --json');
  const { out: table } = await env.cli('definitions');
  await env.cli('undefine web');
  await env.cli('split pay v2=50');
  const changed = await env.stored();
  expect(await env.cli('define --file f', exported)).toMatchObject({
    exitCode: 1,
    err: expect.stringContaining('has version 1, and differs from the stored version 2'),
  });
  expect(await env.stored()).toEqual(changed);
  const { err } = await env.cli('define --file f --force', exported);
  expect(err).toBe('rollcall: warning: pay: the file has version 1, and replaces version 2');
  expect((await env.cli('definitions')).out).toBe(table);
});

test('an edited export applies repeatedly, and a file without a version always', async () => {
  await using env = await setup();
  await env.cli('split pay v2=10');
  const edited = JSON.stringify({ ...(await env.stored())[0], failover: ['west'] });
  expect((await env.cli('define --file f', edited)).out).toMatch(/^pay: updated/);
  expect((await env.cli('define --file f', edited)).out).toMatch(/^pay: unchanged/);
  for (const file of ['name: pay\nfailover: [a]', 'name: pay\nfailover: [b]'])
    expect((await env.cli('define --file f', file)).out).toMatch(/^pay: updated/);
});

test('a file changes the protection only if it states protect', async () => {
  await using env = await setup();
  const file = 'name: pay\nfailover: [west]';
  await env.cli('define --file f', `${file}\nprotect: off\nlast_resort_ms: 1m`);
  expect((await env.cli('define --file f', file)).out).toMatch(/^pay: unchanged/);
  expect(await env.stored()).toMatchObject([{ protect: 'OFF', last_resort_ms: 60_000 }]);
  await env.cli('define --file f', `${file}\nprotect: default`);
  expect(await env.stored()).toMatchObject([{ protect: 'UNSPECIFIED', last_resort_ms: 0 }]);
});

test('a split that would miss an instance with metadata.version changes nothing', async () => {
  await using env = await setup();
  await env.cli('register --service pay --host 127.0.0.1 --port 1 --id consul --meta version=v2');
  for (const line of ['split pay v2=0', 'split pay v2=10', 'split pay --rollback v2']) {
    expect(await env.cli(line)).toMatchObject({
      exitCode: 1,
      err: expect.stringContaining('consul has v2 only as metadata.version'),
    });
  }
  expect(await env.stored()).toEqual([]);
  expect((await env.cli('split pay --rollback v2 --force')).exitCode).toBe(0);
});

const second = (name: string, ports: string): string =>
  `${manifest('a', '{port: 80}')}---\n${manifest(name, ports)}`;

test('invalid input names the field as written and changes nothing', async () => {
  await using env = await setup();
  const udpFirst = '{port: 53, protocol: UDP}, {port: 80}, {port: 81, name: Admin}';
  for (const [line, message, file] of [
    ['define --file f', '--file: f: Service b: spec.ports[2].name: has', second('b', udpFirst)],
    ['define --file f', 'Service My_Web: metadata.name: has', second('My_Web', '')],
    ['define --file f', 'Service a: is given twice', second('a', '')],
    ['define --file f', 'f contains no service to define', 'kind: Deployment'],
    ['define --file f --namespace b', 'conflicts with f', 'name: a\nnamespace: a'],
    ['define --file f', 'definition a: has no selector, ports, split or failover', 'name: a'],
    ['define web --file f', 'web: cannot be combined with --file'],
    ['define web', 'specify --file, or a name with'],
    ['define web --select app', '--select: "app" is not key=value'],
    ['define web --select app!=a', '--select: "app!=a" is not key=value'],
    ['define web --port 80:0', '--port: "0" is not a whole number'],
    ['define web --port 80 --port 81', '--port (number 2): name: '],
    ['split pay', 'specify either percentages or --off'],
    ['split pay v2=10 --off', 'specify either percentages or --off'],
    ['split pay v2=0.1', 'v2: "0.1" is not a whole percentage'],
    ['split pay v2=10,5', '"5" is not VERSION=PERCENT'],
    ['split pay track=canary=10', 'split: [{selector: {metadata: {track: canary}}, percent: 10}]'],
    ['split pay zone=a=10%', 'split: [{selector: {zone: a}, percent: 10}]'],
    ['split pay version=v2=10', 'as in v2=10: use v2=10'],
    ['failover pay shop/cart', 'shop/cart: failover cannot cross namespaces'],
    ['split pay v1=60 v2=60', 'split: '],
    ['failover pay', 'specify either failover services or --off'],
  ] as const) {
    const result = await env.cli(line, file);
    expect.soft(result, line).toMatchObject({ exitCode: 2, err: expect.stringContaining(message) });
  }
  expect(await env.stored()).toEqual([]);
});

test('a part that matches nothing gets a warning', async () => {
  await using env = await setup();
  for (const [line, warning] of [
    ['define web --select app=pai', 'web: no instance matches the selector app=pai'],
    ['define web --select app=pay --port 80:http', 'no selected instance has a port named http'],
    ['define web --port 80:81', ''],
    ['define pay --port 80:81', 'v1 is registered under this name, so it keeps its port 8080'],
    ['split web v3=10 --force', 'no healthy instance matches version v3, so its 10% goes to'],
    ['split web v3=0', 'no instance matches version v3'],
    ['split web v1=0 v2=0', 'version v1 has 0%, and no other instance is healthy'],
    ['split web v1=100', 'version v1 had 0% of the traffic, and will get 100%'],
    ['split web v1=100', ''],
    ['split web v2=10', 'version v2 had 0% of the traffic, and will get 10%'],
    ['split web V2=0', 'v2 had 10% and is no longer in the split, so it shares the remaining 100%'],
    ['split pai v2=10', 'registered under its name. Did you mean pay?'],
    [
      'define kubernetes --port 443',
      'kubernetes: has no selector, and no instances are registered',
    ],
    ['failover other web', 'no instance is registered under the failover service web'],
    ['failover other pay', ''],
    ['failover other default/pay', ''],
    ['failover cart pay --namespace shop', 'pay is in namespace default, but failover uses only'],
  ] as const) {
    const err = warning === '' ? '' : expect.stringContaining(warning);
    expect.soft(await env.cli(line), line).toMatchObject({ exitCode: 0, err });
  }
});

test('a selector that may not read the whole namespace gets the advice to use --from', async () => {
  await using env = await startTokenFixture();
  await env.issue('ann', 'read,operate:default/front');
  const define = (flags: string) =>
    runAt(env.address, `define front --select app=x ${flags}--token-file ${env.file}`);
  expect((await define('')).err).toMatch(/no permission to read default\/\*: .* --from SERVICE/);
  expect((await define('--from other ')).err).not.toContain('--from');
  expect((await define('--from front ')).exitCode).toBe(0);
});

test('lookups accept the longest id of a copy, and show its original and weight', async () => {
  await using env = await setup();
  const [id, name] = ['i'.repeat(128), 's'.repeat(63)];
  await env.cli(
    `register --service solo --host 127.0.0.1 --port 1 --id ${id} --service-version v2`,
  );
  await env.cli(`define ${name} --from solo`);
  await env.cli(`split ${name} v2=10 --force`);
  const { out } = await env.cli(`get ${id}@${name}`);
  expect(out).toMatch(new RegExp(`^copy of +${id}$`, 'm'));
  expect(out).toMatch(/^weight +\d+ \(registered 100\)$/m);
  expect(out).not.toMatch(/ttl|heartbeat/);
  for (const command of ['explain', 'history']) {
    expect((await env.cli(`${command} ${id}@${name}`)).out).toContain(`${id}@${name}`);
  }
});

test('split and status warn of a share far above the size of its subset', async () => {
  await using env = await setup();
  const more = Array.from({ length: 8 }, (_, at) => ({
    service_name: 'pay',
    instance_id: `new-${at}`,
    host: '127.0.0.1',
    port: 81,
    version: 'v2',
  }));
  await env.cli('register --file f', JSON.stringify(more));
  const warning = 'the subset others has 1 of 10 healthy instances, but gets 90% of the traffic';
  expect((await env.cli('split pay v2=10')).err).toContain(warning);
  expect((await env.cli('status')).err).toContain(`default/pay: ${warning}`);
  await env.cli('split pay v2=80');
  expect((await env.cli('status')).err).not.toContain('subset');
});
