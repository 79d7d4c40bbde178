// A change of a split shows its effect, and a rollback never raises the share of the canary.
import { expect, test } from 'vitest';
import type { Instance__Output } from '../../../../src/shared/schema/gen/rollcall/v1/Instance.ts';
import { newestLevel, startFixture } from '../../api/grpc/server-fixture.ts';
import { runAt } from './live-cli.ts';

async function setup(versions = ['v1', 'v1', 'v2']) {
  const env = await startFixture();
  await newestLevel(env.node);
  const cli = (line: string, file = '') => runAt(env.address, line, { files: { f: file } });
  for (const [at, version] of versions.entries())
    await cli(
      `register --service cart --host 127.0.0.1 --port ${8080 + at} --service-version ${version} --zone a --ttl-ms 1h`,
    );
  /** The percentage that a client computes from the listed weights. */
  async function share(version: string): Promise<number> {
    const all: Instance__Output[] = JSON.parse((await cli('instances cart --json')).out).instances;
    const healthy = all.filter(({ status }) => status.toLowerCase() === 'healthy');
    return Math.round(
      (100 * weightOf(healthy.filter((one) => one.version === version))) / weightOf(healthy),
    );
  }
  /** Runs the command that a message suggests, as a shell would. */
  async function follow(message: string): Promise<void> {
    const [, file, line = ''] = /run: (?:printf %s '(.*)' \| )?rollcall (.*)/.exec(message) ?? [];
    expect(await runAt(env.address, line, { files: { '-': file ?? '' } })).toMatchObject({
      exitCode: 0,
    });
  }
  return {
    cli,
    share,
    follow,
    address: env.address,
    [Symbol.asyncDispose]: () => env[Symbol.asyncDispose](),
  };
}

const weightOf = (instances: readonly Instance__Output[]): number =>
  instances.reduce((sum, { weight }) => sum + weight, 0);

test('every command that ends a rollback names the version, also in a dry run', async () => {
  await using env = await setup();
  for (const line of ['split cart --off', 'undefine cart', 'split cart v2=5', 'define --file f']) {
    await env.cli('split cart v2=0');
    const file = 'name: cart\nfailover: [other]';
    const results = [
      await env.cli(`${line} --force --dry-run`, file),
      await env.cli(`${line} --force`, file),
    ];
    const after = await env.share('v2');
    for (const { out, err } of results) {
      expect(out).toContain(
        `version v1: 100% -> ${100 - after}%\n  traffic    version v2: 0% -> ${after}%`,
      );
      expect(err).toContain(`version v2 had 0% of the traffic, and will get ${after}%`);
    }
  }
});

test.for([
  ['v1=9 v2=10', 'the remaining 81%, so callers would send 47% (set to 9%) to version v1, 53%'],
  ['9=90 10=10', 'the 90% of version 9 or the 10% of version 10, so callers would send 100%'],
  ['v2=10 v3=80', 'the 80% of version v3, so callers would send 50% (set to 10%) to version v2'],
] as const)('the split %s needs --force, but not again', async ([shares, problem]) => {
  await using env = await setup();
  const line = `split cart ${shares}`;
  for (const flag of [' --dry-run', '']) {
    const { exitCode, err } = await env.cli(line + flag);
    expect([exitCode, await env.share('v2')]).toEqual([1, 33]);
    expect(err).toContain(`no healthy instance can take ${problem}`);
    expect(err).toMatch(/or use --force$/m);
  }
  for (const next of [`${line} --force`, line, 'failover cart other', `split new ${shares}`])
    expect([next, (await env.cli(next)).exitCode]).toEqual([next, 0]);
});

test('every view shows the share that callers use, and an unused one may fall', async () => {
  await using env = await setup();
  expect((await env.cli('split cart v1=9 v2=10 --force')).out).toContain(
    'cart: definition created',
  );
  expect(await env.share('v2')).toBe(53);
  for (const line of [
    'split cart v1=9 v2=10',
    'definitions',
    'definitions cart',
    'explain cart',
    'history',
  ])
    expect((await env.cli(line)).out, line).toContain('53% (set to 10%)');
  for (const [shares, exitCode] of [
    ['v1=8 v2=10', 1],
    ['v1=80 v2=10', 0],
    ['--rollback v2', 0],
  ] as const)
    expect([shares, (await env.cli(`split cart ${shares}`)).exitCode]).toEqual([shares, exitCode]);
});

const SHADOWED = '[{selector: {zone: a}, percent: 50}, {selector: {version: v2}, percent: 0}]';

test.for([
  ['v2=0', 'split cart --off', ''],
  ['v2=0', 'undefine cart', ''],
  ['v2=0', 'define --file f', 'failover: [other]'],
  ['v2=0', 'define --file f', 'split: [{selector: {version: v1}, percent: 100}]'],
  ['v2=0', 'define --file f', `split: ${SHADOWED}`],
  ['v1=100', 'split cart --off', ''],
  ['v1=100', 'split cart v3=0', ''],
] as const)('after %s, %s %s needs --force while v2 runs', async ([shares, line, rules]) => {
  await using env = await setup();
  await env.cli(`split cart ${shares}`);
  const file = `name: cart\n${rules}`;
  for (const flag of [' --dry-run', '']) {
    const { exitCode, err } = await env.cli(line + flag, file);
    expect([exitCode, await env.share('v2')]).toEqual([1, 0]);
    expect(err).toMatch(/version v2 is running at 0%.*or use --force$/m);
  }
  expect((await env.cli(`${line} --force`, file)).exitCode).toBe(0);
});

test.for([
  ['v2=0', 'define --file f', 'split: [{selector: {version: v2}, percent: 20}]', 20],
  ['v2=0', 'failover cart other', '', 0],
  ['v1=100', 'split cart v1=60', '', 40],
  ['v3=0', 'split cart --off', '', 33],
] as const)('after %s, %s %s needs no --force', async ([shares, line, rules, share]) => {
  await using env = await setup();
  await env.cli(`split cart ${shares}`);
  const { exitCode } = await env.cli(line, `name: cart\n${rules}`);
  expect([exitCode, await env.share('v2')]).toEqual([0, share]);
});

test('a rolled-back version stays at 0% while it runs, until a command names it', async () => {
  await using env = await setup();
  await env.cli('split cart v2=10');
  await env.cli('split cart --rollback v2');
  for (const line of ['split cart v3=0', 'split cart v3=5 --force', 'split cart v1=100']) {
    const { exitCode, out } = await env.cli(line);
    expect([line, exitCode, await env.share('v2')]).toEqual([line, 0, 0]);
    expect(out).toContain('version v2: 0%, out of rotation');
  }
  await env.cli('split cart v3=0');
  expect((await env.cli('split cart v4=0')).out).not.toContain('version v3');
  await env.cli('split cart v2=10');
  expect(await env.share('v2')).toBe(10);
});

test('a split fails if a version that stays at 0% would leave no instance', async () => {
  await using env = await setup();
  await env.cli('split cart v2=0');
  expect(await env.cli('split cart v1=0')).toMatchObject({
    exitCode: 1,
    err: expect.stringContaining('add v2=100, or use --force'),
  });
  expect(await env.share('v1')).toBe(100);
  await env.cli('split cart v1=0 v2=100');
  expect(await env.share('v2')).toBe(100);
});

test.for(['V2', '2'])(
  'the typo %s fails a rollback, and gets a warning in a split',
  async (typo) => {
    await using env = await setup();
    await env.cli('split cart v2=10');
    const hint = expect.stringContaining('did you mean v2?');
    expect(await env.cli(`split cart --rollback ${typo}`)).toMatchObject({
      exitCode: 1,
      err: hint,
    });
    expect((await env.cli('split cart --rollback v1')).err).toContain('use --rollback v2');
    expect(await env.share('v2')).toBe(10);
    const { err } = await env.cli(`split cart ${typo}=0`);
    expect(err).toEqual(hint);
    expect(err).toContain('rises from 10% to 33%. To stop it, use --rollback v2');
  },
);

test('a rollback works from any split, and gives no traffic to a standby', async () => {
  await using env = await setup(['v0', 'v1', 'v2']);
  for (const [line, v0] of [
    ['split cart --off', 50],
    ['split cart v2=10 v0=0', 0],
    ['split cart v1=90 v2=10', 0],
    ['split cart v1=90 v0=0', 0],
    ['split cart v2=100 v0=0', 0],
    ['define --file f --force', 50],
  ] as const) {
    await env.cli(line, 'name: cart\nsplit: [{selector: {zone: a}, percent: 50}]');
    const force = line.includes('v1=90 v0') ? ' --force' : '';
    expect((await env.cli(`split cart --rollback v2${force}`)).exitCode).toBe(0);
    expect([line, await env.share('v0'), await env.share('v2')]).toEqual([line, v0, 0]);
  }
  expect((await env.cli('split cart --rollback v2')).out).toContain('cart: unchanged');
});

test.for([
  ['v1', 'v2'],
  ['1.9.0', '1.10.0'],
  ['blue', 'green'],
  ['9f3c2ab', '12e4f0d'],
] as const)('stopping %s for %s needs --force, and one command undoes it', async ([old, next]) => {
  await using env = await setup([old, old, next]);
  await env.cli(`split cart ${old}=90 ${next}=10`);
  const { exitCode, err } = await env.cli(`split cart --rollback ${old}`);
  expect([exitCode, await env.share(next)]).toEqual([1, 10]);
  expect(err).toContain(`raise the newer ${next} from 10% to 100%`);
  const { out } = await env.cli(`split cart --rollback ${old} --force`);
  expect(await env.share(next)).toBe(100);
  expect(out).toContain(`To undo this rollback, run: rollcall split cart ${old}=90 ${next}=10`);
  await env.follow(out);
  expect(await env.share(next)).toBe(10);
  expect(await env.cli(`split cart --rollback ${next}`)).toMatchObject({ exitCode: 0, err: '' });
});

test('without a split, stopping the older version fails, even if it was started later', async () => {
  await using env = await setup(['v2', 'v1']);
  expect((await env.cli('split cart --rollback v1')).exitCode).toBe(1);
  expect(await env.share('v2')).toBe(50);
});

test.for([
  ['unprotected', 0],
  ['protected', 1],
] as const)('a rollback that empties an %s service names the way back', async ([kind, code]) => {
  await using env = await setup();
  if (kind === 'unprotected') await env.cli('protect cart --off');
  await env.cli('split cart v1=90 v2=10');
  await env.cli('split cart --rollback v1 --force');
  const { exitCode, err } = await env.cli('split cart --rollback v2');
  expect(exitCode).toBe(code);
  await env.follow(err);
  expect(await env.share('v1')).toBe(100);
});

test.for([
  ['no split', 'split cart --off'],
  ['a split by zone', 'define --file f'],
  ['a split that does not name the version', 'split cart v0=0'],
] as const)('the undo restores %s, in the same cluster and namespace', async ([, line]) => {
  await using env = await setup();
  await env.cli(line, 'name: cart\nsplit: [{selector: {zone: a}, percent: 50}]');
  await env.cli('policy cart --call-timeout-ms 2s');
  const stored = async (): Promise<unknown> => ({
    ...JSON.parse((await env.cli('definitions cart --json')).out).definition,
    version: 0,
    status: 0,
  });
  const before = await stored();
  const scope = `--endpoints ${env.address} --namespace default`;
  const { out, err } = await env.cli(`split cart --rollback v2 --json ${scope}`);
  expect(JSON.parse(out).definition.name).toBe('cart');
  expect(err).toContain(scope);
  await env.follow(err);
  expect(await stored()).toEqual(before);
});
