// Token revocation at run time: clients report the remedy once, and resume with the rotated token.
import { writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { runProgram } from '../../../src/programs/cli/program.ts';
import {
  createRegistryApi,
  RegistryClient,
  Rollcall,
  TokenSource,
} from '../../../src/client/index.ts';
import { FakeContext } from '../../support/cli-context.ts';
import { pollUntil } from '../../support/poll.ts';
import { fastRuntime, startTokenFixture } from '../../support/token-fixture.ts';

const REVOKED =
  'unauthenticated: this token is unknown: it was mistyped, was revoked, or belongs to another cluster';
const until = (lines: readonly string[], wanted: string): Promise<void> =>
  pollUntil(() => lines.includes(wanted), {
    what: wanted,
    explain: () => lines.join('\n'),
  });

test('rollcall watch', async () => {
  await using env = await startTokenFixture();
  const { file } = env;
  await env.issue('watch');
  const context = Object.assign(new FakeContext(), { runtime: fastRuntime });
  const args = ['watch', 'pay', '--endpoints', env.address, '--token-file', file];
  const exitCode = runProgram(args, context, '');
  await pollUntil(() => context.out.length > 0, { what: 'the state' });
  await env.revoke('watch');
  await until(
    context.err,
    `the watch was rejected, retrying: ${REVOKED}: write a new token to ${file}`,
  );
  writeFileSync(file, 'rct_cut-short');
  const problem = `--token-file: ${file} does not contain a complete token: expected rct_ followed by 43 characters`;
  await until(context.err, `the watch was rejected, retrying: ${REVOKED}: ${problem}`);
  await env.put('pay-1', 81);
  await env.issue('watch-2');
  await until(context.err, 'the watch has resumed');
  await pollUntil(() => context.out.some((line) => /put +pay\/pay-1 /.test(line)), {
    what: 'the missed change',
  });
  context.interrupt();
  expect(await exitCode).toBe(0);
  expect(context.err.filter((line) => line.includes('rejected'))).toHaveLength(2);
});

test('the client', async () => {
  await using env = await startTokenFixture();
  const { file } = env;
  const allow = 'register,deregister:default/pay';
  await env.issue('pay', allow);
  const lines: string[] = [];
  const log = (line: string): unknown => lines.push(line);
  const token = new TokenSource({ sourceName: 'token', from: file }, () => fastRuntime.now());
  const endpoints = [env.address];
  const registry = new RegistryClient({ endpoints, runtime: fastRuntime, token });
  const logger = { info: log, warn: log };
  await using client = new Rollcall({
    api: createRegistryApi(registry),
    namespace: 'default',
    logger,
  });
  const seen: string[] = [];
  const stop = new AbortController();
  const changes = (async () => {
    for await (const change of client.service('pay').changes({ signal: stop.signal })) {
      if (change.kind === 'reset') seen.push(...change.instances.map(({ id }) => id));
      else seen.push(change.instance.id);
    }
  })();
  const server = { port: 8080, close: () => undefined };
  await client.register('pay', server, { id: 'me', host: '127.0.0.1', signals: false });
  await until(seen, 'me');
  await env.revoke('pay');
  const why = `${REVOKED}: write a new token to ${file}`;
  await until(lines, `rollcall: heartbeats were rejected, retrying: ${why}`);
  await until(lines, `rollcall: watch of pay was rejected, retrying: ${why}`);
  await env.put('pay-2', 82);
  await env.issue('pay-2', allow);
  await until(lines, 'rollcall: heartbeats resumed');
  await until(lines, 'rollcall: watch of pay resumed');
  await until(seen, 'pay-2');
  stop.abort();
  await changes;
  expect(lines, lines.join('\n')).toHaveLength(4);
});
