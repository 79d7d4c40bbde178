// Command-line handling: usage errors, messages and exit codes.
import { describe, expect, test } from 'vitest';
import { runProgram } from '../../../../src/programs/cli/program.ts';
import { FakeContext } from '../../../support/cli-context.ts';
import { runScripted as askRegistry, run } from '../../../support/cli-run.ts';
import { type Reply, ScriptedRegistry } from '../../../support/scripted-registry.ts';
import { status } from '@grpc/grpc-js';

/**
 * Timeouts pass in fake time, but gRPC deadlines are real: on a busy host, an attempt of 300 ms
 * would expire before the registry responds. No test here is about deadlines, so they are moved far
 * away.
 */
function withoutDeadlines(context = new FakeContext()): FakeContext {
  context.runtime.unixNow = () => Date.now() + 600_000;
  return context;
}

const runCli: typeof askRegistry = (line, respond, context, moreEndpoints) =>
  askRegistry(line, respond, withoutDeadlines(context), moreEndpoints);

describe('a usage error prints one line and exits with code 2', () => {
  test.for([
    ['', 'no command given, see rollcall --help'],
    ['servces', "unknown command 'servces' (Did you mean services?)"],
    ['help servces', "unknown command 'servces' (Did you mean services?)"],
    ['services --nope', "unknown option '--nope'"],
    [
      'services --timeout-ms 0',
      "option '--timeout-ms <n>' argument '0' is invalid. It must be 1 to 600000 milliseconds, or a time like 5s.",
    ],
    [
      'services --consistency eventual',
      "option '--consistency <level>' argument 'eventual' is invalid. Allowed choices are linearizable, bounded, stale.",
    ],
    [
      'services --endpoints nowhere',
      '--endpoints: "nowhere" has no port: use host:port, or [address]:port for IPv6',
    ],
    ['get', "missing required argument 'id'"],
    ['get M\ufffdller', '"M\ufffdller" is not valid UTF-8: set the terminal encoding to UTF-8'],
    ['get a b', "too many arguments for 'get'. Expected 1 argument but got 2."],
    ['register', '--service: required unless --file is set'],
    [
      'register --service s --host h --port 0',
      "option '--port <n>' argument '0' is invalid. It must be a whole number, 1 to 65535.",
    ],
    [
      'register --file f --zone z',
      '--zone: cannot be combined with --file, which defines the whole instance',
    ],
    ['register --file gone', '--file: gone cannot be read: ENOENT: no such file'],
    [
      'register --service s --host h --port 1 --check ping',
      '--check: "ping" is not a valid check: use http:/healthz, tcp, grpc:my.Service or reported:10s',
    ],
    [
      'register --file f --check tcp',
      '--check: cannot be combined with --file, which defines the whole instance',
    ],
    [
      'deregister i --drain-ms 2h',
      "option '--drain-ms <n>' argument '2h' is invalid. It must be 0 to 3600000 milliseconds, or a time like 5s.",
    ],
    [
      'deregister i --generation x',
      "option '--generation <n>' argument 'x' is invalid. It must be a whole number.",
    ],
    ['heartbeat a b --generation 1', '--generation: requires a single instance id'],
    [
      'set-status i unhealthy',
      'status: invalid value "unhealthy". Allowed choices are starting, healthy, draining.',
    ],
    ['maintenance maybe i', 'switch: invalid value "maybe". Allowed choices are on, off.'],
    [
      'server --node-id n1 --dns-zone a..b',
      '--dns-zone: must be a domain of at most 100 characters, such as cluster.local (got "a..b")',
    ],
    [
      'server --node-id n1 --limit-tags 257',
      '--limit-tags: must be a whole number, 0 to 256 (got "257")',
    ],
    ['server --node-id n1 --limit-nonsense 1', "unknown option '--limit-nonsense'"],
    [
      'dev --nodes 8',
      "option '--nodes <n>' argument '8' is invalid. It must be a whole number, 1 to 7.",
    ],
    [
      'dev --base-port 65530',
      '--base-port: 65530 is too high: the ports of 3 nodes must be below 65536',
    ],
    ['snapshot', 'no command given, see rollcall --help'],
    ['snapshot save', "missing required argument 'file'"],
    ['check-data', "required option '--data-dir <dir>' not specified"],
    ['member', 'no command given, see rollcall --help'],
    ['token delete x', "unknown command 'delete' (Did you mean revoke?)"],
    ['logs', "unknown command 'logs' (Did you mean history?)"],
    ['member ad', "unknown command 'ad' (Did you mean add?)"],
    ['member add n4 a:1', "missing required argument 'client_addr'"],
    ['member promote', "missing required argument 'id'"],
    [
      'member promote n4 --wait 0',
      "option '--wait <seconds>' argument '0' is invalid. It must be 1 to 3600 seconds, or a time like 2m.",
    ],
    ['member remove', "missing required argument 'id'"],
    [
      'transfer-leader a b',
      "too many arguments for 'transfer-leader'. Expected 1 argument but got 2.",
    ],
  ] as const)('%s: %s', async ([line, problem]) => {
    expect(await run(line)).toEqual({ exitCode: 2, out: '', err: `rollcall: ${problem}` });
  });
});

describe('help and version', () => {
  test('are printed to standard output with exit code 0', async () => {
    expect(await run('--version')).toEqual({ exitCode: 0, out: '1.2.3', err: '' });
    const { exitCode, out, err } = await run('--help');
    expect({ exitCode, err }).toEqual({ exitCode: 0, err: '' });
    for (const command of [
      'dev',
      'server',
      'register',
      'watch',
      'top',
      'status',
      'members',
      'member',
      'transfer-leader',
      'completion',
    ]) {
      expect(out).toMatch(new RegExp(`^ {2}${command} `, 'm'));
    }
  });

  test('list no unimplemented command or flag', async () => {
    const { out } = await run('--help');
    expect(out).not.toMatch(/bench/);
  });

  test('list the commands of a group, and the arguments of each', async () => {
    const group = await run('member --help');
    expect(group.exitCode).toBe(0);
    for (const command of ['add', 'promote', 'remove']) {
      expect(group.out).toMatch(new RegExp(`^ {2}${command} `, 'm'));
    }
    const add = await run('member add --help');
    expect(add.out).toContain('<id> <peer_addr> <client_addr>');
    expect(add.out).toContain('--json');
  });

  test('show every flag of a node with unit, range and default', async () => {
    const { out } = await run('server --help');
    const text = out.replaceAll(/\s+/g, ' ');
    expect(text).toContain('--heartbeat-ms <n>');
    expect(text).toContain('(milliseconds, 10 to 5000; default: 50)');
    expect(text).toContain('--limit-record-bytes <n>');
    expect(text).toContain(
      '(one of trace, debug, info, warn, error, fatal, silent; default: info)',
    );
    expect(text).toContain('(n1=host:port,…, 1 to 7 members)');
  });
});

const services = (): Reply => page('a', '');
const nodes = (): Reply => ({ kind: 'ok', message: { node_id: 'n1' } });

describe('global options', () => {
  test('may precede a command or subcommand, with the same effect', async () => {
    const before = await runCli('--json --namespace prod services', services);
    const after = await runCli('services --json --namespace prod', services);
    expect(before).toEqual(after);
    expect(before.requests[0]?.request['namespace']).toBe('prod');
    const member = await runCli('member --timeout-ms=900 --json promote n4', () => ({
      kind: 'ok',
      message: { members: [] },
    }));
    expect(member).toMatchObject({ exitCode: 0, out: '{"members":[]}' });
  });

  test('are overridden by options after the command', async () => {
    const { requests } = await runCli('--namespace a services --namespace b', services);
    expect(requests[0]?.request['namespace']).toBe('b');
  });

  test('are accepted where they have no effect, and do not hide an unknown command', async () => {
    expect((await runCli('--namespace prod status --json', nodes)).exitCode).toBe(0);
    expect((await run('--json servces')).err).toBe(
      "rollcall: unknown command 'servces' (Did you mean services?)",
    );
    expect((await run('--endpoints a:1 completion bash')).exitCode).toBe(0);
    expect((await run('--endpoints a:1')).err).toContain('no command given');
    expect((await run('--json completion bash')).err).toContain("unknown option '--json'");
  });

  test('expand ~ in a path after an equals sign', async () => {
    const context = new FakeContext();
    context.environment['HOME'] = '/home/ops';
    const { err } = await run('register --file=~/gone.yaml', context);
    expect(err).toBe('rollcall: --file: /home/ops/gone.yaml cannot be read: ENOENT: no such file');
    expect((await run('check-data --data-dir=~ops/x')).err).toBe(
      'rollcall: --data-dir: ~ops is not a known home directory: use the full path, or ./~ops/x',
    );
  });
});

describe('completion', () => {
  test.for(['bash', 'zsh', 'fish'])(
    'for %s includes every command and its flags',
    async (shell) => {
      const { exitCode, out } = await run(`completion ${shell}`);
      expect(exitCode).toBe(0);
      for (const word of ['register', 'set-status', 'drain-ms', 'consistency', 'limit-page-size']) {
        expect(out).toContain(word);
      }
      for (const word of ['promote', 'wait']) expect(out).toContain(word);
    },
  );
});

const error = (code: status, details: string) => (): Reply => ({ kind: 'error', code, details });

test('ROLLCALL_USE_PROXY accepts only true or false', async () => {
  const context = new FakeContext();
  context.environment['ROLLCALL_USE_PROXY'] = 'http://proxy:3128';
  const { exitCode, err } = await run('services --endpoints 127.0.0.1:1', context);
  expect(exitCode).toBe(2);
  expect(err).toContain('ROLLCALL_USE_PROXY: "http://proxy:3128" is neither true nor false');
});

const page = (name: string, next_page_token: string): Reply => ({
  kind: 'ok',
  message: {
    revision: 9,
    services: [{ namespace: 'default', service_name: name, healthy: 1, total: 2 }],
    next_page_token,
  },
});

describe('a registry response', () => {
  test('with a permanent rejection prints one line and exits with 1', async () => {
    const { exitCode, out, err } = await runCli(
      'get i',
      error(status.NOT_FOUND, 'not_found: no such instance'),
    );
    expect({ exitCode, out, err }).toEqual({
      exitCode: 1,
      out: '',
      err: 'rollcall: not_found: no such instance',
    });
  });

  test('with an unknown write outcome exits with 3, after retries with the same request_id', async () => {
    const line = 'deregister i --timeout-ms 300';
    const { exitCode, err, requests } = await runCli(
      line,
      error(status.ABORTED, 'outcome_unknown: appended'),
    );
    expect(exitCode).toBe(3);
    expect(err).toBe(
      'rollcall: outcome_unknown: appended (the change may or may not have been applied)',
    );
    expect(requests.length).toBeGreaterThan(1);
    expect(new Set(requests.map(({ request }) => request['request_id'])).size).toBe(1);
    expect(requests[0]?.request['request_id']).toMatch(/^[0-9a-f]{32}$/);
  });

  test('with an unknown read outcome exits with 1, because a read changes nothing', async () => {
    const { exitCode } = await runCli(
      'services --timeout-ms 300',
      error(status.INTERNAL, 'internal error'),
    );
    expect(exitCode).toBe(1);
  });

  test('with failed heartbeats exits with 1 and names the instances', async () => {
    const failures = [
      { instance_id: 'b', reason: 'UNKNOWN' },
      { instance_id: 'c', reason: 'FENCED' },
    ];
    const message = { revision: 5, failures, heartbeat_interval_ms: 10_000 };
    const { exitCode, out, err } = await runCli('heartbeat a b c', () => ({ kind: 'ok', message }));
    expect({ exitCode, out, err }).toEqual({
      exitCode: 1,
      out: 'renewed 1 lease; send the next heartbeat within 10000 ms',
      err: 'rollcall: b is not registered, c is not registered',
    });
  });

  test('with several pages is merged, and restarted when its revision is unavailable', async () => {
    let calls = 0;
    const { out, requests } = await runCli('services --json', () => {
      calls++;
      if (calls === 1) return page('old', 'next');
      if (calls === 2)
        return { kind: 'error', code: status.FAILED_PRECONDITION, details: 'page_token' };
      return calls === 3 ? page('a', 'next') : page('b', '');
    });
    const printed = JSON.parse(out) as { services: { service_name: string }[]; revision: string };
    expect(printed.services.map((service) => service.service_name)).toEqual(['a', 'b']);
    expect(printed.revision).toBe('9');
    expect(requests.map(({ request }) => request['page_token'])).toEqual(['', 'next', '', 'next']);
  });

  test('to register is printed whole with --json, and as the id otherwise', async () => {
    const message = { revision: 4, generation: 4, heartbeat_interval_ms: 10_000 };
    const line = 'register --service s --host 10.0.0.1 --port 80 --id s1';
    const json = await runCli(`${line} --json`, () => ({ kind: 'ok', message }));
    expect(json.out).toBe(
      '{"revision":"4","generation":"4","heartbeat_interval_ms":10000,"replaced":null,"instance_id":"s1"}',
    );
    const plain = await runCli(line, () => ({ kind: 'ok', message }));
    expect(plain.out).toBe(
      'registered s1, generation 4; send a heartbeat every 10000 ms, or use --keep',
    );
  });

  test('with a generation mismatch names the current generation instead of an unknown instance', async () => {
    const { err } = await runCli('heartbeat p1 --generation 9', ({ method }) =>
      method === 'Heartbeat'
        ? { kind: 'ok', message: { failures: [{ instance_id: 'p1', reason: 'UNKNOWN' }] } }
        : { kind: 'ok', message: { instance: { instance_id: 'p1', generation: 7 } } },
    );
    expect(err).toBe(
      'rollcall: --generation: 9 does not match the current generation of p1, which is 7',
    );
  });

  test.for([
    ['register --service S --host h --port 1', 'instance.service_name: has x', '--service: has x'],
    ['register --file f', 'instance.port: has x', '--file: f: port: has x'],
    ['register --file f', 'instance: 9 bytes, limit 8', '--file: f: 9 bytes, limit 8'],
    ['instances S', 'selector.services[0]: has x', 'service: has x'],
    ['instances s --tag t', 'selector.tags[0]: 9 bytes', '--tag: 9 bytes'],
    ['get i --namespace N', 'namespace: has x', '--namespace: has x'],
  ] as const)('to %s that names %s is reported as %s', async ([line, reported, expected]) => {
    const context = new FakeContext();
    context.files.set('f', '{service_name: s, host: h, port: 1}');
    const reject = error(status.INVALID_ARGUMENT, reported);
    const { exitCode, err } = await runCli(line, reject, context);
    expect({ exitCode, err }).toEqual({ exitCode: 2, err: `rollcall: ${expected}` });
  });

  test('to deregister is followed by a re-registration warning', async () => {
    const { out, err } = await runCli('deregister p1 --namespace prod', () => ({
      kind: 'ok',
      message: { revision: 4, existed: true },
    }));
    expect(out).toBe('deregistered p1, revision 4');
    expect(err).toContain('re-registers p1');
    expect(err).toContain('rollcall maintenance on p1 --namespace prod');
  });

  test('to deregister suggests a command that targets the same instance', async () => {
    const args = ['deregister', 'p1', '--namespace', '', '--endpoints'];
    await using registry = await ScriptedRegistry.start(() => ({
      kind: 'ok',
      message: { existed: true },
    }));
    const { endpoint } = registry;
    const context = withoutDeadlines();
    await runProgram([...args, `${endpoint}, ${endpoint}`], context, '1');
    expect(context.err.join()).toMatch(
      new RegExp(`: rollcall maintenance on p1 --endpoints ${endpoint}$`),
    );
  });

  test('with a duplicate node problem reports it once', async () => {
    const { err } = await runCli('status', () => ({
      kind: 'ok',
      message: { node_id: 'n1', state_hash: 'a0', problems: ['was removed', 'was removed'] },
    }));
    expect(err).toBe('n1: was removed');
  });

  test('that is missing from a node is explained below the table', async () => {
    const { out, err } = await runCli(
      'status',
      () => ({
        kind: 'ok',
        message: { node_id: 'n1', state_hash: 'a0' },
      }),
      new FakeContext(),
      ',127.0.0.1:1',
    );
    expect(out.split('\n')[2]?.split(/ +/)).toEqual(['-', '127.0.0.1:1', '-']);
    expect(err).toBe('127.0.0.1:1 refused the connection');
  });

  test('is not awaited when no node is listening', async () => {
    const { exitCode, err } = await run(
      'services --endpoints 127.0.0.1:1 --timeout-ms 500',
      withoutDeadlines(),
    );
    expect({ exitCode, err }).toEqual({
      exitCode: 1,
      err: 'rollcall: 127.0.0.1:1 refused the connection',
    });
  });
});
