// `rollcall proxy` with a revoked token: clients are unaffected, the proxy logs why updates have
// stopped, and a new token in the file restores them.
import { expect, test } from 'vitest';
import { runProgram } from '../../../../src/programs/cli/program.ts';
import { dialTo, received, tcpInstance } from '../proxy/proxy-fixture.ts';
import { FakeContext } from '../../../support/cli-context.ts';
import { pollUntil, until } from '../../../support/poll.ts';
import { fastRuntime, startTokenFixture } from '../../../support/token-fixture.ts';

test.for([
  ['one service', '--service pay --listen 127.0.0.1:0'],
  ['all services at virtual addresses', ''],
] as const)('of %s', async ([, options]) => {
  await using env = await startTokenFixture();
  await using first = await tcpInstance((socket) => socket.end('first'));
  await using second = await tcpInstance((socket) => socket.end('second'));
  const contextOf = (): FakeContext => {
    const context = Object.assign(new FakeContext(), { runtime: fastRuntime });
    context.environment['ROLLCALL_ENDPOINTS'] = env.address;
    return context;
  };
  const context = contextOf();
  const logged = async (pattern: RegExp): Promise<string> => {
    const found = () => [...context.out, ...context.err].find((line) => pattern.test(line));
    await pollUntil(() => found() !== undefined, {
      what: String(pattern),
      explain: () => [...context.out, ...context.err].join('\n'),
    });
    return found() ?? '';
  };
  await env.put('pay-1', first.port);
  await env.issue('proxy');
  const denied = contextOf();
  expect(await runProgram(`proxy ${options}`.trim().split(/ +/), denied, '')).toBe(1);
  expect(denied.err.at(-1)).toMatch(/unauthenticated: no token was sent/);
  expect(denied.out).not.toContain('ready');
  const args = `proxy ${options} --token-file ${env.file}`.split(/ +/);
  const exitCode = runProgram(args, context, '');
  await logged(/^ready$/);
  const [, host = '', port] =
    /^(.*):(\d+) forwards to pay$/.exec(await logged(/ forwards to pay$/)) ?? [];
  const call = (): Promise<string> => received(dialTo(Number(port), host).end());
  expect(await call()).toBe('first');

  await env.revoke('proxy');
  await logged(/^watch of pay was rejected, retrying: unauthenticated: this token is unknown/);
  expect(await call()).toBe('first');
  await env.put('pay-2', second.port);
  await env.admin.deregister({ instance_id: 'pay-1', request_id: 'leave' });

  await env.issue('proxy-2');
  await logged(/^watch of pay resumed$/);
  await until('pay-2', async () => (await call()) === 'second', 5000);
  context.interrupt();
  expect(await exitCode).toBe(0);
});
