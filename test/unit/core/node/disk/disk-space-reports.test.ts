// Disk space reports, and when the cluster rejects writes that need space.
import { describe, expect, test } from 'vitest';
import { nodeId, revision } from '../../../../../src/shared/lib/ids.ts';
import type { Hello, Member, PeerFrame } from '../../../../../src/core/ports/peer-protocol.ts';
import { DiskSpaceReports } from '../../../../../src/core/node/disk/disk-space-reports.ts';
import { specOf } from '../../../../../src/core/registry/index.ts';
import { registration } from '../../../../support/memory-cluster.ts';
import { helloOf } from '../identities.ts';
import { nodeOf } from '../node-of.ts';

const memberOf = (name: string): Member => ({
  nodeId: nodeId(name),
  incarnation: '0'.repeat(32),
  peerAddress: '',
  clientAddress: '',
  learner: name.endsWith('l'),
});

const hello = (member: Member): Hello =>
  helloOf(member, { protocolVersion: 1, clusterId: 'test', softwareVersion: '' });

function harness(names: readonly string[]) {
  const state = {
    members: names.map(memberOf),
    own: false,
    down: new Set<string>(),
    sent: [] as [string, PeerFrame][],
    hellos: new Map<string, Hello>(names.map((name) => [name, hello(memberOf(name))])),
  };
  const reports = new DiskSpaceReports(
    nodeOf({
      self: { nodeId: nodeId('n1') },
      reserve: {
        get isLow() {
          return state.own;
        },
        freeBytes: 77,
      },
      membership: {
        get record() {
          return { clusterId: 'test', clusterUuid: '', members: state.members };
        },
      },
      peers: {
        isConnected: (peer) => !state.down.has(peer),
        helloOf: (peer) => state.hellos.get(peer),
      },
      outbox: { add: (to, frame) => void state.sent.push([to, frame]) },
    }),
  );
  const full = (...which: readonly string[]): void => {
    for (const name of names) {
      if (name === 'n1') state.own = which.includes(name);
      else reports.onReport(nodeId(name), which.includes(name));
    }
  };
  return { state, reports, full };
}

describe('a shortage', () => {
  test('lasts while no majority of the voters has free space', () => {
    const { reports, full } = harness(['n1', 'n2', 'n3']);
    full();
    expect(reports.shortage()).toBeUndefined();
    for (const one of ['n1', 'n2', 'n3']) {
      full(one);
      expect(reports.shortage(), one).toBeUndefined();
    }
    full('n1', 'n3');
    expect(reports.shortage()).toBe(
      'disk_reserve_bytes: no majority of the voters has this much free disk space: n1 and n3 have less. Nothing was written; deregistrations and heartbeats are still accepted',
    );
    full('n1', 'n2', 'n3');
    expect(reports.shortage()).toContain('n1, n2 and n3 have less');
    full('n3');
    expect(reports.shortage()).toBeUndefined();
  });

  test('takes three full disks of five voters, and one of two or of one', () => {
    const five = harness(['n1', 'n2', 'n3', 'n4', 'n5']);
    five.full('n1', 'n2');
    expect(five.reports.shortage()).toBeUndefined();
    five.full('n1', 'n2', 'n5');
    expect(five.reports.shortage()).toContain('n1, n2 and n5 have less');
    const two = harness(['n1', 'n2']);
    two.full('n2');
    expect(two.reports.shortage()).toContain('n2 has less');
    const one = harness(['n1']);
    one.full('n1');
    expect(one.reports.shortage()).toContain('n1 has less');
  });

  test('counts unavailable voters only if another is full, and names both', () => {
    const { state, reports, full } = harness(['n1', 'n2', 'n3']);
    state.down = new Set(['n2', 'n3']);
    expect(reports.shortage()).toBeUndefined();
    state.down = new Set(['n3']);
    full('n2');
    expect(reports.shortage()).toContain('n2 has less and n3 is down');
    state.down = new Set();
    expect(reports.shortage()).toBeUndefined();
  });

  test('ignores learners, removed members and non-members', () => {
    const { state, reports, full } = harness(['n1', 'n2', 'n3', 'n4l']);
    full('n2', 'n4l');
    reports.onReport(nodeId('n9'), true);
    expect(reports.shortage()).toBeUndefined();
    full('n2', 'n3');
    expect(reports.shortage()).toBeDefined();
    state.members = ['n1', 'n2', 'n5'].map(memberOf);
    reports.tick(0);
    expect(reports.shortage()).toBeUndefined();
    // The node returns under its old id and has not reported yet.
    state.members = ['n1', 'n2', 'n3'].map(memberOf);
    expect(reports.shortage()).toBeUndefined();
  });
});

describe('reports', () => {
  test('go to every connected member, on change and periodically, more often in a shortage', () => {
    const { state, reports } = harness(['n1', 'n2', 'n3', 'n4l']);
    state.hellos.delete('n3');
    for (let now = 0; now < 12_000; now += 10) reports.tick(now);
    expect(state.sent).toHaveLength(4);
    expect(state.sent.slice(0, 2)).toEqual([
      ['n2', { kind: 'diskReport', freeBytes: 77, lowOnSpace: false }],
      ['n4l', { kind: 'diskReport', freeBytes: 77, lowOnSpace: false }],
    ]);
    state.own = true;
    for (let now = 12_000; now < 14_000; now += 10) reports.tick(now);
    const report = { kind: 'diskReport', freeBytes: 77, lowOnSpace: true };
    const frames = state.sent.slice(4).map(([, frame]) => frame);
    expect(frames).toEqual([report, report, report, report]);
  });

  test('go to a member as soon as it connects, because it may remember a report from before a restart', () => {
    const { state, reports } = harness(['n1', 'n2']);
    const hellos = new Map(state.hellos);
    state.hellos.clear();
    reports.tick(0);
    expect(state.sent).toEqual([]);
    state.hellos = hellos;
    reports.tick(100);
    reports.tick(200);
    expect(state.sent).toEqual([['n2', { kind: 'diskReport', freeBytes: 77, lowOnSpace: false }]]);
  });
});

test('commands that remove something need no space', () => {
  const common = { namespace: 'default', instanceId: 'a', generation: revision(0), reason: '' };
  const register = registration('a');
  expect(specOf(register).needsDiskSpace).toBe(true);
  expect(specOf({ kind: 'deregister', ...common }).needsDiskSpace).toBe(false);
  expect(specOf({ kind: 'expire', items: [] }).needsDiskSpace).toBe(false);
});
