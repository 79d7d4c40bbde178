// The autopilot's decisions, and the waiting times that it keeps in a running cluster.
import { describe, expect, test } from 'vitest';
import { nodeId } from '../../../../../src/shared/lib/ids.ts';
import {
  type MemberHealth,
  nextStep,
} from '../../../../../src/core/node/members/autopilot-plan.ts';
import { MemoryCluster } from '../../../../support/memory-cluster.ts';

const HEALTH: Readonly<Record<string, MemberHealth>> = {
  '+': 'stable',
  '~': 'starting',
  '?': 'unreachable',
  '-': 'down',
  x: 'dead',
  X: 'dead',
  D: 'stable',
};

const membersOf = (text: string, prefix: string) =>
  Array.from(text, (character, position) => ({
    nodeId: nodeId(`${prefix}${position}`),
    incarnation: 'i',
    peerAddress: '',
    clientAddress: '',
    learner: prefix === 'l',
    ...(/[XD]/.test(character) && { demoted: true as const }),
    health: HEALTH[character] ?? 'dead',
  }));

/** One character per member. Voters are named v0, v1, and learners l0, l1. Capitals are demoted. */
function decide(
  voters: string,
  learners: string,
  { claimed = '', rejoining = '', intendedVoters = voters.length < 4 ? 3 : 5 } = {},
): string {
  const members = [...membersOf(voters, 'v'), ...membersOf(learners, 'l')];
  const pendingRejoins = members
    .filter((member) => member.nodeId === rejoining)
    .map((member) => ({ member, lost: 'old', voter: true }));
  const step = nextStep(
    { clusterId: 'c', clusterUuid: 'u', members, pendingRejoins },
    {
      intendedVoters,
      healthOf: (id) => members.find((member) => member.nodeId === id)?.health ?? 'dead',
      isClaimed: (member) => member.nodeId === claimed,
      expectsJoin: false,
    },
  );
  if (step === undefined) return 'nothing';
  return step.kind === 'wait' ? `wait for ${step.voter}` : `${step.kind} ${step.nodeId}`;
}

describe('the next step', () => {
  test.for([
    ['+++', '', 'nothing'],
    ['+++', '~', 'nothing'],
    ['+++', '~+', 'promote l1'],
    ['+++', 'x', 'remove l0'],
    ['+++', '-', 'nothing'],
    ['++x', 'x', 'nothing'],
    ['++-', '', 'nothing'],
    ['++-', '+', 'demote v2'],
    ['++x', '', 'nothing'],
    ['++x', '~', 'nothing'],
    ['++x', '+', 'remove v2'],
    ['++?', '+', 'wait for v2'],
    ['++~', '+', 'wait for v2'],
    ['++', '+', 'promote l0'],
    ['+++x', '+', 'promote l0'],
    ['+++x', '~', 'nothing'],
    ['+++x', '?', 'nothing'],
    ['+++x', 'x', 'remove v3'],
    ['+++x', '', 'remove v3'],
    ['+++?', '', 'nothing'],
    ['++++x', '', 'nothing'],
    ['+++-x', '', 'nothing'],
    ['+++xx', '', 'demote v3'],
    ['+++x', 'X', 'demote v3'],
    ['+++x', 'X~', 'demote v3'],
    ['++++', 'X', 'nothing'],
    ['+++++', 'X', 'remove l0'],
  ] as const)('with the voters %s and the learners "%s" is: %s', ([voters, learners, step]) => {
    expect(decide(voters, learners)).toBe(step);
  });

  test.for([
    ['+++?', '', 'nothing'],
    ['+++-', '', 'demote v3'],
    ['+++-', '~', 'demote v3'],
    ['+++-', '+', 'demote v3'],
    ['+++?', '+', 'wait for v3'],
    ['++++', '+', 'promote l0'],
    ['++++-', '', 'nothing'],
    ['++++x', '', 'remove v4'],
    ['+++--', '', 'demote v3'],
    ['+++xx', '', 'remove v3'],
  ] as const)(
    'with 3 voters intended, %s and the learners "%s" is: %s',
    ([voters, learners, step]) => {
      expect(decide(voters, learners, { intendedVoters: 3 })).toBe(step);
    },
  );

  test.for([
    ['+++++xx', '', 'demote v5'],
    ['++++x', 'XX', 'nothing'],
    ['++++x', 'DX', 'demote v4'],
    ['+++xx', 'XX', 'demote v3'],
    ['++x', 'XXXX', 'nothing'],
  ] as const)(
    'with 7 voters intended, %s and the learners "%s" is: %s',
    ([voters, learners, step]) => {
      expect(decide(voters, learners, { intendedVoters: 7 })).toBe(step);
    },
  );

  test('removes a member whose id or address a new node needs, but only if it is dead', () => {
    expect(decide('++x', '', { claimed: 'v2' })).toBe('remove v2');
    expect(decide('+++', 'x', { claimed: 'l0' })).toBe('remove l0');
    expect(decide('++?', '', { claimed: 'v2' })).toBe('nothing');
  });

  test('leaves the vacancy of a member that lost its log to the readmission', () => {
    expect(decide('+++x', '+', { rejoining: 'l0' })).toBe('nothing');
  });
});

const autopilot = { stableMs: 1000, deadMs: 5000 };

describe('a cluster', () => {
  test('without autopilot keeps its dead voter and its learner', async () => {
    const cluster = await MemoryCluster.elected();
    const [dead = '', other = ''] = cluster.followers();
    await cluster.crash(dead);
    await cluster.join('n4');
    await cluster.clock.advance(2 * autopilot.deadMs);
    expect(cluster.members(other)).toBe('n1 n2 n3 n4?');
  });

  test('reports why a learner waits, demotes the voter, and removes it after the timeout', async () => {
    const cluster = await MemoryCluster.elected({ autopilot });
    const [dead = ''] = cluster.followers();
    const leader = cluster.leader() ?? '';
    await cluster.crash(dead);
    await cluster.join('n4');
    await cluster.clock.advance(1500);
    expect(cluster.members(leader)).toBe('n1 n2 n3 n4?');
    expect(cluster.node(leader).status().problems).toContain(
      `n4 is ready to vote, but ${dead} is not stable: autopilot promotes n4 once ${dead} recovers, or replaces ${dead} once it has been unreachable for 2 s`,
    );
    await cluster.clock.advance(1500);
    expect(cluster.members(leader)).toBe('n1 n2 n3 n4'.replace(dead, `${dead}?`));
    await cluster.clock.advance(4000);
    expect(cluster.members(leader)).toBe('n1 n2 n3 n4'.replace(`${dead} `, ''));
    expect(cluster.node(leader).status().problems).toEqual([]);
  });

  test('keeps a second dead voter while it replaces the first under the same name', async () => {
    const cluster = await MemoryCluster.elected({ autopilot, ids: ['n1', 'n2', 'n3', 'n4', 'n5'] });
    const [replaced = '', away = '', other = ''] = cluster.followers();
    await cluster.crash(replaced);
    await cluster.crash(away);
    cluster.wipe(replaced);
    await cluster.startNode(replaced, { join: true });
    await cluster.clock.advance(2 * autopilot.deadMs);
    expect(cluster.members(other)).toBe('n1 n2 n3 n4 n5');
    expect(cluster.node(replaced).status().voter).toBe(true);
  });

  test('keeps a dead voter if the node that claims it could not join anyway', async () => {
    const cluster = await MemoryCluster.elected({ autopilot });
    const [dead = '', alive = ''] = cluster.followers();
    await cluster.crash(dead);
    await cluster.clock.advance(autopilot.deadMs + 2000);
    const addresses = { peerAddress: `memory:${alive}`, clientAddress: 'client:new' };
    const member = { nodeId: nodeId(dead), incarnation: 'new', ...addresses, learner: true };
    await expect(cluster.change(alive, { kind: 'add', member })).rejects.toThrow(
      'a member already',
    );
    await cluster.clock.advance(1000);
    expect(cluster.members(alive)).toBe('n1 n2 n3');
  });

  test('does not count a pause of all nodes towards the timeout', async () => {
    const cluster = await MemoryCluster.elected({ autopilot });
    const [dead = ''] = cluster.followers();
    await cluster.crash(dead);
    await cluster.join('n4');
    await cluster.clock.advance(1500);
    const clocks = cluster.ids.map((id) => cluster.running(id).clock);
    for (const clock of clocks) clock.pause();
    await cluster.clock.advance(60_000);
    for (const clock of clocks) clock.resume();
    await cluster.clock.advance(1500);
    expect(cluster.members('n4')).toContain(dead);
  });
});
