// --join: the request to the members, handling of the response, and how a rejection is reported.
import { status } from '@grpc/grpc-js';
import { pino } from 'pino';
import { describe, expect, test } from 'vitest';
import { joinRequest } from '../../../../src/programs/server/join-cluster.ts';
import { loadConfig } from '../../../../src/shared/config/load-config.ts';
import { nodeId } from '../../../../src/shared/lib/ids.ts';
import type { NodeTls } from '../../../../src/shared/net/tls/acceptor.ts';
import { startFixture } from '../../api/grpc/server-fixture.ts';
import { Certificates } from '../../../support/certificates.ts';
import { type Reply, ScriptedRegistry } from '../../../support/scripted-registry.ts';

const self = {
  nodeId: nodeId('n4'),
  incarnation: 'ab'.repeat(16),
  peerAddress: 'n4:7401',
  clientAddress: 'n4:7400',
};
const sent = {
  node_id: 'n4',
  peer_address: 'n4:7401',
  client_address: 'n4:7400',
  http_address: '',
  replica: false,
  learner: false,
  incarnation: self.incarnation,
};
const n1 = {
  node_id: 'n1',
  peer_address: 'n1:7401',
  client_address: 'n1:7400',
  http_address: '',
  replica: false,
  learner: false,
  incarnation: '1'.repeat(32),
};

function request(
  endpoints: string | undefined,
  formed = false,
  logged: string[] = [],
  tls?: NodeTls,
) {
  const join = endpoints === undefined ? [] : [['join', endpoints] as const];
  const { config } = loadConfig({
    flags: new Map<string, string>([['node-id', 'n4'], ...join]),
    environment: {},
    readFile: () => '',
  });
  return joinRequest(config, formed, pino({}, { write: (line) => logged.push(line) }), tls);
}

describe('--join', () => {
  test('asks the cluster to add this node, and returns the members', async () => {
    await using registry = await ScriptedRegistry.start(() => ({
      kind: 'ok',
      message: { members: [n1, { ...sent, learner: true }] },
    }));
    const members = await request(registry.endpoint)?.(self);
    expect(registry.calls).toEqual([{ method: 'AddMember', request: { member: sent } }]);
    expect(members).toEqual([
      {
        nodeId: 'n1',
        incarnation: '1'.repeat(32),
        peerAddress: 'n1:7401',
        clientAddress: 'n1:7400',
        learner: false,
      },
      { ...self, learner: true },
    ]);
  });

  test('reports a rejection with the message from the cluster', async () => {
    const details = 'already_exists: n4 is a member already, with another data directory';
    const respond = (): Reply => ({ kind: 'error', code: status.ALREADY_EXISTS, details });
    await using registry = await ScriptedRegistry.start(respond);
    await expect(request(registry.endpoint)?.(self)).rejects.toThrow(details);
  });

  test('does not trust a node of another cluster, and sends it nothing', async () => {
    using certs = new Certificates();
    for (const name of ['n1', 'n4']) certs.issue(name);
    certs.issue('other', { name: 'n1', cluster: 'prod' });
    await using other = await startFixture({ tls: certs.node('other', { cluster: 'prod' }) });
    await expect(request(other.address, false, [], certs.node('n4'))?.(self)).rejects.toThrow(
      `the certificate of ${other.address} is for node n1 in cluster prod, not cluster rollcall`,
    );
  });

  test('falls back to plaintext while the cluster migrates to TLS', async () => {
    using certs = new Certificates();
    certs.issue('n4');
    await using registry = await ScriptedRegistry.start(() => ({
      kind: 'ok',
      message: { members: [n1] },
    }));
    const joining = (optional: boolean) =>
      request(registry.endpoint, false, [], certs.node('n4', { optional }))?.(self);
    expect(await joining(true)).toHaveLength(1);
    await expect(joining(false)).rejects.toThrow('does not use TLS');
  });

  test('reports that no member is reachable', async () => {
    await expect(request('127.0.0.1:1')?.(self)).rejects.toThrow(
      '127.0.0.1:1 refused the connection',
    );
  });

  test('is ignored and logged if the data directory already belongs to a cluster', () => {
    const logged: string[] = [];
    expect(request('127.0.0.1:1', true, logged)).toBeUndefined();
    expect(logged.map((line) => (JSON.parse(line) as { event: string }).event)).toEqual([
      'join_ignored',
    ]);
  });

  test('makes no request without the flag', () => {
    expect(request(undefined)).toBeUndefined();
  });
});
