// Health checks in the CLI: the --check shorthand and the display of results.
import { status } from '@grpc/grpc-js';
import { describe, expect, test } from 'vitest';
import { runProgram } from '../../../../src/programs/cli/program.ts';
import { FakeContext } from '../../../support/cli-context.ts';
import {
  type Reply,
  type RecordedCall,
  ScriptedRegistry,
} from '../../../support/scripted-registry.ts';

const LINE = 'register --service s --host h --port 1 --id i --check http:/up';
const registered: Reply = {
  kind: 'ok',
  message: { revision: 1, generation: 1, heartbeat_interval_ms: 10_000 },
};

async function runCli(line: string, reply: Reply | ((call: RecordedCall) => Reply)) {
  await using registry = await ScriptedRegistry.start((call) =>
    typeof reply === 'function' ? reply(call) : reply,
  );
  const context = new FakeContext();
  const args = [...line.split(' '), '--endpoints', registry.endpoint];
  await runProgram(args, context, '');
  return { out: context.out.join('\n'), err: context.err.join('\n'), requests: registry.calls };
}

describe('an instance with checks', () => {
  test('needs no heartbeats, and errors name the flag of a rejected field', async () => {
    const { out, requests } = await runCli(LINE, registered);
    expect(out).toBe(
      'registered i, generation 1; health checks determine its status, so no heartbeats are needed',
    );
    expect(requests[0]?.request['instance']).toMatchObject({
      checks: [{ http: { path: '/up' } }],
      ttl_ms: 0,
    });
    const details = 'instance.checks[0].http.path: has a blank';
    const { err } = await runCli(LINE, { kind: 'error', code: status.INVALID_ARGUMENT, details });
    expect(err).toBe('rollcall: --check: http.path: has a blank');
    const second = details.replace('[0]', '[1]');
    const several = await runCli(LINE, {
      kind: 'error',
      code: status.INVALID_ARGUMENT,
      details: second,
    });
    expect(several.err).toBe('rollcall: --check (number 2): http.path: has a blank');
  });

  test('is shown with the result of each check', async () => {
    const result = {
      name: 'http',
      status: 'UNHEALTHY',
      output: 'connection refused',
      since_ms: 1_700_000_000_000,
      node_id: 'n2',
    };
    const { out } = await runCli('get i', {
      kind: 'ok',
      message: {
        instance: { instance_id: 'i', deregister_after_ms: 5000 },
        checks: [result, { name: 'tcp', status: 'STARTING' }],
      },
    });
    const lines = out.split('\n').filter((one) => /^(?:check|ttl|removed)/.test(one));
    expect(lines).toEqual([
      'check           http: unhealthy since 2023-11-14T22:13:20.000Z, checked by n2: connection refused',
      'check           tcp: no result yet',
      'ttl             none (health checks only)',
      'removed after   5000 ms of failed checks',
    ]);
  });

  test('is listed with the check that keeps it out of rotation', async () => {
    const check = { name: 'http', http: { path: '/up' } };
    const instances = [
      { instance_id: 'a', status: 'HEALTHY', checks: [check] },
      { instance_id: 'b', status: 'UNHEALTHY', checks: [check] },
      { instance_id: 'c', status: 'HEALTHY' },
    ];
    const result = { name: 'http', status: 'UNHEALTHY', output: '503', since_ms: 0, node_id: 'n2' };
    const passes = { name: 'tcp', status: 'HEALTHY', output: 'connected' };
    const { out, requests: call } = await runCli('instances s', ({ method }) => ({
      kind: 'ok',
      message:
        method === 'GetInstance'
          ? { instance: instances[1], checks: [result, passes] }
          : { instances, revision: 7 },
    }));
    const cells = out.split('\n').map((line) => line.split(/ {2,}/).at(-1));
    const reason = 'http: unhealthy since 1970-01-01T00:00:00.000Z, checked by n2: 503';
    expect(cells).toEqual(['CHECKS', 'pass', reason, '0']);
    const gets = call.filter(({ method }) => method === 'GetInstance');
    expect(gets.map(({ request }) => request)).toMatchObject([
      { instance_id: 'b', read: { consistency: 'STALE', min_revision: '7' } },
    ]);
  });
});
