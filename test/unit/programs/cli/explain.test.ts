// Commands about one instance: how the id is passed, and the hints for a missing instance.
import { status } from '@grpc/grpc-js';
import { expect, test } from 'vitest';
import { runScripted } from '../../../support/cli-run.ts';
import type { Reply, RecordedCall } from '../../../support/scripted-registry.ts';

const known = (): Reply => ({ kind: 'ok', message: { summary: 'a gets traffic' } });

test.for(['explain', 'history'])('%s takes the id as argument and as option', async (command) => {
  for (const line of [`${command} a`, `${command} --id a`]) {
    const { exitCode, requests } = await runScripted(line, known);
    expect([exitCode, requests[0]?.request]).toMatchObject([0, { instance_id: 'a' }]);
  }
  expect(await runScripted(`${command} a --id b`, known)).toMatchObject({
    exitCode: 2,
    err: 'rollcall: --id: conflicts with the id argument',
  });
});

test('explain rejects an id together with --service', async () => {
  expect(await runScripted('explain a --service payment', known)).toMatchObject({
    exitCode: 2,
    err: 'rollcall: specify an instance id or --service, not both',
  });
});

const summary = 'i was deregistered by ann 5 s ago (19:20:01 UTC).';
const gone = ({ method }: RecordedCall): Reply =>
  method === 'Explain'
    ? { kind: 'ok', message: { summary } }
    : { kind: 'error', code: status.NOT_FOUND, details: 'not_found: no such instance' };

test.for(['get i', 'set-status i healthy', 'maintenance on i'])(
  '%s reports who removed the instance',
  async (line) => {
    const { exitCode, err } = await runScripted(line, gone);
    expect([exitCode, err]).toEqual([1, `rollcall: not_found: ${summary}`]);
  },
);

test('history of an unknown id explains what the name refers to', async () => {
  const hint = 'payment is not registered in namespace default: it is a service.';
  const noHistory = ({ method }: RecordedCall): Reply =>
    method === 'Explain'
      ? { kind: 'ok', message: { summary: hint } }
      : { kind: 'ok', message: { entries: [], oldest_ms: '0' } };
  expect(await runScripted('history payment', noHistory)).toMatchObject({
    exitCode: 0,
    out: '',
    err: `No changes have been recorded yet.\n${hint}`,
  });
});
