// `register --keep`: its output, exit codes and effect on the registry.
import { status } from '@grpc/grpc-js';
import { describe, expect, test } from 'vitest';
import { runProgram } from '../../../../src/programs/cli/program.ts';
import { startFixture } from '../../api/grpc/server-fixture.ts';
import { FakeContext } from '../../../support/cli-context.ts';
import { until } from '../../../support/poll.ts';
import { noQuorum, type Reply, ScriptedRegistry } from '../../../support/scripted-registry.ts';

const ok = (message: object): Reply => ({ kind: 'ok', message });
const registered = ok({ revision: 1, generation: 1, heartbeat_interval_ms: 10_000 });
const renewed = ok({ revision: 1, failures: [], heartbeat_interval_ms: 10_000 });
const fenced = ok({
  revision: 1,
  failures: [{ instance_id: 'i', reason: 'FENCED' }],
  heartbeat_interval_ms: 10_000,
});

interface Result {
  readonly exitCode: number;
  readonly out: readonly string[];
  readonly err: readonly string[];
}

const command = (endpoint: string, more = ''): readonly string[] =>
  `register --service s --host h --port 1 --id i --keep --timeout-ms 500 --endpoints ${endpoint}${more}`.split(
    ' ',
  );

/**
 * Responds to registrations and heartbeats in order, and sends a signal with the last heartbeat.
 */
async function keep(
  registrations: readonly Reply[],
  beats: readonly Reply[],
  more = '',
  node: object = { node_id: 'n1', command_level: 2 },
): Promise<Result> {
  const context = new FakeContext();
  const queue = [...registrations];
  let beat = 0;
  await using registry = await ScriptedRegistry.start(({ method }) => {
    if (method === 'Register') return queue.shift() ?? registered;
    if (method === 'Deregister') return ok({ revision: 9, existed: true });
    if (method === 'Status') return ok(node);
    const reply = beats[beat++] ?? renewed;
    if (beat >= beats.length) context.interrupt();
    return reply;
  });
  const exitCode = await runProgram(command(registry.endpoint, more), context, '');
  return { exitCode, out: context.out, err: context.err };
}

describe('register --keep', () => {
  test('reports its progress, and exits with 0 on a signal', async () => {
    expect(await keep([], [renewed])).toEqual({
      exitCode: 0,
      out: [
        'registered i, generation 1; heartbeating every 10000 ms until stopped',
        'deregistered i',
      ],
      err: [],
    });
  });

  test('prints only the response to standard output with --json', async () => {
    const { out, err } = await keep([], [renewed], ' --json');
    expect(out).toEqual([
      '{"revision":"1","generation":"1","heartbeat_interval_ms":10000,"replaced":null,"instance_id":"i"}',
    ]);
    expect(err).toEqual(['deregistered i']);
  });

  test('waits for a registry that is not up yet, and reports that once', async () => {
    const { exitCode, out, err } = await keep(
      Array.from({ length: 40 }, () => noQuorum),
      [renewed],
    );
    expect(exitCode).toBe(0);
    expect(err).toEqual(['not registered yet, waiting: no_quorum: no leader']);
    expect(out[0]).toContain('registered i, generation 1');
  });

  test('survives a later outage the same way', async () => {
    const outage = Array.from({ length: 20 }, () => noQuorum);
    const { exitCode, out, err } = await keep([], [...outage, renewed, renewed]);
    expect(exitCode).toBe(0);
    expect(err).toEqual(['heartbeat failed, retrying: no_quorum: no leader']);
    expect(out).toContain('heartbeats resumed');
  });

  test('exits with the usage code when the registry rejects the instance', async () => {
    const rejected: Reply = {
      kind: 'error',
      code: status.INVALID_ARGUMENT,
      details: 'instance.host: is empty',
    };
    const { exitCode, err } = await keep([rejected], [renewed]);
    expect({ exitCode, err }).toEqual({ exitCode: 2, err: ['rollcall: --host: is empty'] });
  });

  test('reports the instance that it replaced', async () => {
    const former = { instance_id: 'i', service_name: 'other', host: 'fd00::1', port: 80 };
    const takeover = ok({ revision: 4, generation: 4, heartbeat_interval_ms: 1, replaced: former });
    const { exitCode, err } = await keep([takeover], [renewed]);
    expect({ exitCode, err }).toEqual({
      exitCode: 0,
      err: [
        'i was in use by other at [fd00::1]:80, which has been replaced; use --if-absent to prevent this',
      ],
    });
  });

  test('does not take over an id with --if-absent, at startup or after an outage', async () => {
    const conflict: Reply = {
      kind: 'error',
      code: status.ALREADY_EXISTS,
      details: 'already_exists: instance_id: i is held by s at other:1, generation 7',
      field: 'instance_id',
    };
    const rejected = await keep([conflict], [renewed], ' --if-absent');
    expect(rejected).toMatchObject({
      exitCode: 1,
      err: ['rollcall: --id: i is held by s at other:1, generation 7'],
    });
    const unknown = ok({
      revision: 1,
      failures: [{ instance_id: 'i', reason: 'UNKNOWN' }],
      heartbeat_interval_ms: 10_000,
    });
    const { exitCode, err } = await keep(
      [registered, conflict],
      [unknown, renewed],
      ' --if-absent',
    );
    expect(exitCode).toBe(0);
    expect(err).toEqual(['i was taken over by another client; this registration has ended']);
  });

  test('exits with 0 when another client takes over its only id, and names the id', async () => {
    const { exitCode, err } = await keep([], [fenced, renewed]);
    expect(exitCode).toBe(0);
    expect(err).toEqual(['i was taken over by another client; this registration has ended']);
  });

  test('re-registers with its latest state, not its initial one, when the registry has lost it', async () => {
    await using env = await startFixture();
    const context = new FakeContext();
    const other = new FakeContext();
    const run = (line: string): Promise<number> =>
      runProgram([...line.split(' '), '--endpoints', env.address], other, '');
    const kept = runProgram(command(env.address, ' --status starting'), context, '');
    const rounds = async (count: number): Promise<void> => {
      const from = context.runtime.slept.length;
      const what = 'further heartbeats';
      await until(what, () => context.runtime.slept.length >= from + count);
    };
    await rounds(1);
    expect(await run('set-status i healthy')).toBe(0);
    await rounds(2);
    expect(await run('deregister i')).toBe(0);
    await until('the registration to come back', () =>
      context.out.some((line) => line.startsWith('registered i again')),
    );
    expect(await run('get i --json')).toBe(0);
    expect(JSON.parse(other.out.at(-1) ?? '')).toMatchObject({ instance: { status: 'healthy' } });
    context.interrupt();
    expect(await kept).toBe(0);
  });
});
