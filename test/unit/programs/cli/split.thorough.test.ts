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
  return { cli, share, [Symbol.asyncDispose]: () => env[Symbol.asyncDispose]() };
}

const weightOf = (instances: readonly Instance__Output[]): number =>
  instances.reduce((sum, { weight }) => sum + weight, 0);

test('every command that ends a rollback names the version, also in a dry run', async () => {
  await using env = await setup();
  for (const line of [
    'split cart --off',
    'undefine cart',
    'split cart v3=5',
    'split cart v1=80',
    'define --file f',
  ]) {
    await env.cli('split cart v2=0');
    const file = 'name: cart\nfailover: [other]';
    const results = [await env.cli(`${line} --dry-run`, file), await env.cli(line, file)];
    const after = await env.share('v2');
    for (const { out, err } of results) {
      expect(out).toContain(
        `version v1: 100% -> ${100 - after}%\n  traffic    version v2: 0% -> ${after}%`,
      );
      expect(err).toContain(`version v2 had 0% of the traffic, and will get ${after}%`);
    }
  }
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
    ['define --file f', 50],
  ] as const) {
    await env.cli(line, 'name: cart\nsplit: [{selector: {zone: a}, percent: 50}]');
    const force = line.includes('v1=90 v0') ? ' --force' : '';
    expect((await env.cli(`split cart --rollback v2${force}`)).exitCode).toBe(0);
    expect([line, await env.share('v0'), await env.share('v2')]).toEqual([line, v0, 0]);
  }
  expect((await env.cli('split cart --rollback v2')).out).toContain('cart: unchanged');
});
