// Runs examples/compose with the commands of docs/operations/compose.md. Its caller must not
// report a failure during scaling, a version change or the loss of the leader.
import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import { expect } from 'vitest';
import { commandsOf } from '../../../support/harness/runbook.ts';
import { POLLING } from './stack.ts';
import type { Trial } from './trial.ts';

const URLS = ['http://payment.rollcall.internal/', 'http://payment.default.svc.cluster.local/'];

const totalsOf = (log: string, url: string): readonly string[] =>
  log.match(new RegExp(`${url} \\d+ sent.*`, 'g')) ?? [];

export async function runStackDemo({ cluster, print }: Trial): Promise<void> {
  const shell = (commands: string): Promise<string> =>
    cluster.run(`cd examples/compose\n${commands}`);
  const run = (part: string): Promise<string> => shell(commandsOf('stack', part));
  const readLog = (): Promise<string> => run('read logs');
  const listed = async () => (await cluster.run('rollcall instances payment')).match(/ healthy /g);

  async function expectServed(step: string, version: string, replicas: number): Promise<void> {
    await expect.poll(listed, POLLING).toHaveLength(replicas);
    const before = await readLog();
    for (const url of URLS) {
      const later = async () =>
        totalsOf(await readLog(), url)
          .slice(totalsOf(before, url).length + 1)
          .join('\n');
      await expect.poll(later, POLLING).toContain(`payment ${version}`);
    }
    const log = await readLog();
    expect(log, step).not.toContain('FAILED');
    for (const url of URLS) print(`${step}: ${totalsOf(log, url).at(-1)}`);
  }

  await cluster.run(commandsOf('stack', 'start the demo'));
  await expectServed('start', 'v1', 3);
  const request = get('http://127.0.0.1:7480/', { headers: { host: 'payment.localhost:7480' } });
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  expect(await text(response)).toContain('payment v1');
  for (const [part, version, replicas] of [
    ['scale', 'v1', 2],
    ['replace the version', 'v2', 3],
  ] as const) {
    await run(part);
    await expectServed(part, version, replicas);
  }
  const leader = await cluster.waitForLeader();
  await run('kill the leader');
  await expectServed('kill the leader', 'v2', 3);
  expect(await leader.inspect('{{.State.ExitCode}}')).toBe('137');
  await shell('TAG=v2 docker compose up -d --no-deps --scale payment=2 payment');
  await expectServed('scale with a node down', 'v2', 2);
  await shell(`docker compose start ${leader.id}`);
  await cluster.waitForEqualHashes();
  await expectServed('the node returns', 'v2', 2);
  expect((await readLog()).match(/remove +payment\//g), 'removals in the watch').toHaveLength(6);

  // The caller must be able to report a failure.
  await shell('docker compose kill payment');
  for (const url of URLS) await expect.poll(readLog, POLLING).toContain(`${url} FAILED`);
  await run('remove the demo');
  expect(await shell('docker compose ps -aq')).toBe('');
}
