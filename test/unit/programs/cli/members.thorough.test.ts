// The membership commands: their requests, output and exit codes.
import { status } from '@grpc/grpc-js';
import { describe, expect, test } from 'vitest';
import { runProgram } from '../../../../src/programs/cli/program.ts';
import { FakeContext } from '../../../support/cli-context.ts';
import {
  type Reply,
  type RecordedCall,
  ScriptedRegistry,
} from '../../../support/scripted-registry.ts';

const incarnation = 'a'.repeat(32);
const voter = {
  node_id: 'n1',
  peer_address: '10.0.0.1:7401',
  client_address: '10.0.0.1:7400',
  http_address: '',
  replica: false,
  learner: false,
  incarnation,
};
const added = {
  node_id: 'n4',
  peer_address: '10.0.0.4:7401',
  client_address: '10.0.0.4:7400',
  http_address: '',
  replica: false,
  learner: true,
  incarnation: '',
};

const ok = (message: object): Reply => ({ kind: 'ok', message });
const error = (code: status, details: string): Reply => ({ kind: 'error', code, details });

/** Runs the command against one scripted node. `respond` handles every call except Status. */
async function runCli(
  line: string,
  respond: (call: RecordedCall) => Reply,
  nodeStatus: object = {},
) {
  await using registry = await ScriptedRegistry.start((call) =>
    call.method === 'Status' ? ok(nodeStatus) : respond(call),
  );
  const context = new FakeContext();
  context.environment['ROLLCALL_ENDPOINTS'] = registry.endpoint;
  const exitCode = await runProgram(line.split(' '), context, '1.2.3');
  const calls = registry.calls.filter(({ method }) => method !== 'Status');
  return { exitCode, out: context.out.join('\n'), err: context.err.join('\n'), requests: calls };
}

describe('rollcall member', () => {
  test('add adds a node and explains how to start it', async () => {
    const line = 'member add n4 10.0.0.4:7401 10.0.0.4:7400';
    const { exitCode, out, requests } = await runCli(line, () => ok({ members: [voter, added] }));
    expect(exitCode).toBe(0);
    expect(requests).toEqual([
      { method: 'AddMember', request: { member: { ...added, learner: false } } },
    ]);
    expect(out.split('\n')).toEqual([
      'n4 is added: start it with an empty data directory and --join 10.0.0.1:7400 (and --replica for a read replica); without --autopilot, once it has caught up: rollcall member promote n4',
      'NODE  CLIENT ADDRESS  PEER ADDRESS   VOTES  INCARNATION',
      `n1    10.0.0.1:7400   10.0.0.1:7401  yes    ${incarnation}`,
      'n4    10.0.0.4:7400   10.0.0.4:7401  no     not joined yet',
    ]);
  });

  test('promote and remove send the node id, and --json prints the response', async () => {
    const promoted = await runCli('member promote n4 --json', () => ok({ members: [voter] }));
    expect(promoted.requests).toEqual([{ method: 'PromoteMember', request: { node_id: 'n4' } }]);
    expect(JSON.parse(promoted.out)).toEqual({ members: [voter] });
    const removed = await runCli('member remove n4', () => ok({ members: [voter] }));
    expect(removed.requests).toEqual([{ method: 'RemoveMember', request: { node_id: 'n4' } }]);
    expect(removed.out.split('\n')[0]).toBe('n4 is removed');
  });

  test('promote --wait retries only while the learner is behind', async () => {
    let left = 3;
    const behind = error(status.FAILED_PRECONDITION, 'failed_precondition: n4 lacks 900 entries');
    const { exitCode, out, requests } = await runCli('member promote n4 --wait 60', () =>
      left-- > 0 ? behind : ok({ members: [voter] }),
    );
    expect({ exitCode, tries: requests.length }).toEqual({ exitCode: 0, tries: 4 });
    expect(out.split('\n')[0]).toBe('n4 is now a voter');
    const never = await runCli('member promote n4 --wait 2', () => behind);
    expect({ exitCode: never.exitCode, err: never.err }).toEqual({
      exitCode: 1,
      err: 'rollcall: failed_precondition: n4 lacks 900 entries',
    });
    expect(never.requests.length).toBeGreaterThan(2);
  });

  test('promote without --wait fails immediately with exit code 1', async () => {
    const { exitCode, requests } = await runCli('member promote n4', () =>
      error(status.FAILED_PRECONDITION, 'failed_precondition: n4 lacks 900 entries'),
    );
    expect({ exitCode, tries: requests.length }).toEqual({ exitCode: 1, tries: 1 });
  });

  test.for([
    [status.NOT_FOUND, 'not_found: n9 is no member', 'not_found: n9 is no member', 1],
    [status.ALREADY_EXISTS, 'already_exists: n4 is one', 'already_exists: n4 is one', 1],
    [status.PERMISSION_DENIED, 'permission_denied: not here', 'permission_denied: not here', 1],
    [status.INVALID_ARGUMENT, 'node_id: has a dot', 'id: has a dot', 2],
  ] as const)(
    'reports a rejection in one line and does not retry: %i',
    async ([code, details, text, exit]) => {
      const { exitCode, err, requests } = await runCli('member remove n9', () =>
        error(code, details),
      );
      expect({ exitCode, err, tries: requests.length }).toEqual({
        exitCode: exit,
        err: `rollcall: ${text}`,
        tries: 1,
      });
    },
  );

  test('does not retry when the outcome is unknown, and exits with code 3 (G3)', async () => {
    const { exitCode, err, requests } = await runCli('member remove n2', () =>
      error(status.ABORTED, 'outcome_unknown: the leader changed'),
    );
    expect({ exitCode, err, tries: requests.length }).toEqual({
      exitCode: 3,
      err: 'rollcall: outcome_unknown: the leader changed (the change may or may not have been applied)',
      tries: 1,
    });
  });
});

describe('rollcall transfer-leader', () => {
  test('sends the target node, or none for the best follower, and prints the new leader', async () => {
    const reply = ok({ leader_id: 'n2', term: 7 });
    const named = await runCli('transfer-leader n2', () => reply);
    expect(named.requests).toEqual([{ method: 'TransferLeadership', request: { node_id: 'n2' } }]);
    expect({ exitCode: named.exitCode, out: named.out }).toEqual({
      exitCode: 0,
      out: 'n2 is the leader, term 7',
    });
    const best = await runCli('transfer-leader --json', () => reply);
    expect(best.requests).toEqual([{ method: 'TransferLeadership', request: { node_id: '' } }]);
    expect(JSON.parse(best.out)).toMatchObject({ leader_id: 'n2', term: '7' });
  });
});

describe('rollcall members', () => {
  test('shows the members reported by the leader with the highest term', async () => {
    const nodes = [
      { role: 'FOLLOWER', term: 9, commit_index: 90, members: [voter, added] },
      { role: 'LEADER', term: 9, commit_index: 90, members: [voter] },
      { role: 'LEADER', term: 8, commit_index: 99, members: [] },
    ];
    const servers = await Promise.all(nodes.map((node) => ScriptedRegistry.start(() => ok(node))));
    const context = new FakeContext();
    const endpoints = servers.map(({ endpoint }) => endpoint).join(',');
    const args = ['members', '--json', '--endpoints', endpoints];
    expect(await runProgram(args, context, '1.2.3')).toBe(0);
    expect(JSON.parse(context.out.join('\n'))).toEqual({ members: [voter] });
    for (const server of servers) await server[Symbol.asyncDispose]();
  });

  test('reports that the cluster has not formed', async () => {
    const { exitCode, err } = await runCli('members', () => ok({}), { members: [] });
    expect({ exitCode, err }).toEqual({
      exitCode: 1,
      err: 'rollcall: the cluster has not formed yet',
    });
  });
});

describe('rollcall status', () => {
  test('shows learners, the first log index and the sizes on disk', async () => {
    const learner = {
      node_id: 'n4',
      role: 'LEARNER',
      leader_id: 'n1',
      term: 3,
      commit_index: 1200,
      applied_index: 1190,
      first_index: 1001,
      log_bytes: 67_108_864,
      state_bytes: 1536,
      state_hash: 'a0',
      problems: ['waits for a snapshot'],
    };
    const { out, err } = await runCli('status', () => ok({}), learner);
    const [head = '', row = ''] = out.split('\n');
    expect(head).toMatch(/ {2}LOG FROM {2}LOG {5}STATE$/);
    expect(row).toMatch(/^n4 .* learner .* 1001 {6}64 MiB {2}1\.5 KiB$/);
    expect(err).toBe('n4: waits for a snapshot');
  });
});

/** Replaces the voter n2, which returns the status `node`. `failures` is by method, or for `n2`. */
async function replace(
  node: object,
  member: object = {},
  failures: Readonly<Record<string, Reply>> = {},
) {
  await using n2 = await ScriptedRegistry.start(
    () => failures['n2'] ?? ok({ node_id: 'n2', ...node }),
  );
  const members = [voter, { ...voter, node_id: 'n2', client_address: n2.endpoint, ...member }];
  const result = await runCli(
    'member replace n2',
    ({ method }) => failures[method] ?? ok({ members }),
    { members },
  );
  return { ...result, methods: result.requests.map(({ method }) => method) };
}

describe('rollcall member replace', () => {
  const methods = ['RemoveMember', 'AddMember', 'PromoteMember'];

  test('removes, adds and promotes an empty voter, even if it joins by itself', async () => {
    expect(await replace({})).toMatchObject({ exitCode: 0, methods });
    const AddMember = error(status.ALREADY_EXISTS, 'already_exists: n2 is a member already');
    expect(await replace({}, {}, { AddMember })).toMatchObject({ exitCode: 0, methods });
  });

  test('completes an interrupted replacement without another removal', async () => {
    expect(await replace({}, { learner: true })).toMatchObject({
      exitCode: 0,
      methods: ['PromoteMember'],
    });
  });

  test('gives the reason if the node rejects the request for its status', async () => {
    const n2 = error(status.UNAUTHENTICATED, 'this node requires a client certificate');
    expect(await replace({}, {}, { n2 })).toMatchObject({
      exitCode: 1,
      methods: [],
      err: expect.stringMatching(/n2 did not return its status.*requires a client certificate/),
    });
  });

  test.for([
    ['has data', { cluster_uuid: incarnation }, {}],
    ['does not respond', { node_id: 'n3' }, {}],
    ['is a read replica', {}, { learner: true, replica: true }],
    ['is not a member', {}, { node_id: 'n3' }],
  ] as const)('changes nothing if the node %s', async ([reason, node, member]) => {
    expect(await replace(node, member)).toMatchObject({
      exitCode: 1,
      methods: [],
      err: expect.stringContaining(`n2 ${reason}`),
    });
  });
});
