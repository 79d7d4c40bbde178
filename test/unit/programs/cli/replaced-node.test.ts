// `status` and `members` after n3 has replaced n2, while the endpoints still name n1 and n2.
import { status } from '@grpc/grpc-js';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { run } from '../../../support/cli-run.ts';
import { type Reply, ScriptedRegistry } from '../../../support/scripted-registry.ts';

// With real timers, a slow host would expire gRPC deadlines.
beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'Date'] }));
afterEach(() => void vi.useRealTimers());

const DOWN: Reply = { kind: 'error', code: status.UNAVAILABLE, details: 'down' };

async function runCli(line: string, endpointCount = 2) {
  const members: object[] = [];
  const start = (fields: object) =>
    ScriptedRegistry.start(() => ({ kind: 'ok', message: { ...fields, members } }));
  await using n1 = await start({ node_id: 'n1', role: 'FOLLOWER' });
  await using n2 = await ScriptedRegistry.start(() => DOWN);
  await using n3 = await start({ node_id: 'n3', role: 'LEADER', problems: ['n2 is unreachable'] });
  const addresses = [n1, n2, n3].map(({ endpoint }) => endpoint);
  for (const [at, client_address] of addresses.entries())
    members.push({ node_id: `n${at + 1}`, client_address, incarnation: 'a' });
  const result = await run(`${line} --endpoints ${addresses.slice(0, endpointCount).join(',')}`);
  expect(result.exitCode).toBe(0);
  return { ...result, rows: result.out.split('\n').slice(1), newNodeCalls: n3.calls };
}

test.for([1, 2])('members marks only the dead member, with %i endpoints', async (count) => {
  expect((await runCli('members', count)).rows).toEqual([
    expect.stringMatching(/^n1 .* reachable$/),
    expect.stringMatching(/^n2 .* unreachable$/),
    expect.stringMatching(/^n3 .* reachable$/),
  ]);
});

test('status shows a member that is not among the endpoints, and its problems', async () => {
  const { rows, err } = await runCli('status');
  expect(rows.map((row) => row.split(' ')[0])).toEqual(['n1', '-', 'n3']);
  expect(err).toContain('n3: n2 is unreachable');
});

test('status --json keeps that member out of nodes', async () => {
  expect(JSON.parse((await runCli('status --json')).out)).toMatchObject({
    nodes: [{ node_id: 'n1' }],
    other_nodes: [{ node_id: 'n3' }],
  });
});

test('status with one endpoint, as in a health check, contacts no other node', async () => {
  const { rows, newNodeCalls } = await runCli('status', 1);
  expect(rows).toHaveLength(1);
  expect(newNodeCalls).toEqual([]);
});
