// The API layer of membership calls: validation, allowed client addresses, and what reaches the
// node. Node behaviour is tested in test/unit/core/node and test/e2e/faults/cluster.
import { status } from '@grpc/grpc-js';
import { beforeEach, describe, expect, test } from 'vitest';
import { tableMethods } from '../../../../src/api/grpc/table-methods.ts';
import type { CallFailure } from '../../../../src/shared/net/grpc/response-headers.ts';
import type { Call } from '../../../../src/shared/net/grpc/call.ts';
import { RegistryError } from '../../../../src/shared/model/protocol/registry-error.ts';
import type { Member, MemberChange } from '../../../../src/core/ports/peer-protocol.ts';
import type { ReadOptions, RegistryNode } from '../../../../src/core/ports/registry-node.ts';
import { clientConstructors } from '../../../../src/shared/schema/clients.ts';
import {
  decodeStatusDetails,
  STATUS_DETAILS_KEY,
} from '../../../../src/shared/schema/status-details.ts';
import { disposeAfterAll } from '../../../support/hooks.ts';
import { voterOf } from '../../core/node/identities.ts';
import { listenerContext } from '../contexts.ts';
import { startFixture } from './server-fixture.ts';

const incarnation = 'ab'.repeat(16);
const member = (name: string, parts: Partial<Member> = {}): Member =>
  voterOf(name, { incarnation: name.slice(1).padStart(32, '0'), ...parts });

let logged: string[];
/** The changes that the node received, and its response. */
let changes: MemberChange[];
let members: readonly Member[];
let respond: () => Promise<readonly Member[]>;

const fixture = disposeAfterAll(await startFixture());
beforeEach(() => {
  logged = [];
  changes = [];
  members = [member('n1'), member('n2')];
  respond = () => Promise.resolve(members);
});

type MethodName = 'AddMember' | 'PromoteMember' | 'RemoveMember' | 'TransferLeadership';
const loopback = '127.0.0.1:50000';
/** A documentation address (RFC 5737), assigned to no host. */
const remote = '192.0.2.9:50000';

interface Reply {
  readonly response: Buffer | undefined;
  readonly code: number | undefined;
  readonly message: string;
  readonly field: string | undefined;
}

/** Invokes a handler as the server would for a call from `peer`. */
async function send(
  name: MethodName,
  request: object,
  { peer = loopback, allowRemoteAdmin = false } = {},
): Promise<Reply> {
  const { node } = fixture;
  const port: RegistryNode = Object.create(node, {
    registry: { value: node.registry },
    read: { value: (options: ReadOptions) => node.read(options) },
    // n2 is the leader after any request.
    status: {
      value: () => ({ ...node.status(), members, leaderId: changes.length > 0 ? 'n2' : 'n1' }),
    },
    changeMembers: {
      value: (change: MemberChange) => {
        changes.push(change);
        return respond();
      },
    },
  });
  const context = { ...listenerContext(port, (line) => logged.push(line)), allowRemoteAdmin };
  const handlers = tableMethods(context, 'rollcall.v1.Cluster');
  const { requestSerialize } = clientConstructors().Cluster.service[name];
  const method = handlers[name];
  if (method?.requests !== 'one') throw new Error(`${name} is a streaming method`);
  return new Promise((resolve) => {
    const settle = (response: Buffer | undefined, failure?: CallFailure): void => {
      const trailer = failure?.fields?.find((field) => field.name === STATUS_DETAILS_KEY);
      const details = decodeStatusDetails(Buffer.from(trailer?.value ?? '', 'base64'));
      resolve({
        response,
        code: failure?.code,
        message: failure?.details ?? '',
        field: details?.violations?.[0]?.field,
      });
    };
    const call = {
      path: `/rollcall.v1.Cluster/${name}`,
      connection: { peer, socket: {} },
      deadlineMs: undefined,
      hasEnded: false,
      header: () => undefined,
      respond: (response: Buffer) => settle(response),
      fail: (failure: CallFailure) => settle(undefined, failure),
    };
    method.begin(call as unknown as Call, requestSerialize(request));
  });
}

const n4 = { node_id: 'n4', peer_address: 'n4:7401', client_address: 'n4:7400' };
const label =
  'has a capital letter; a DNS label may contain only lower-case letters, digits and inner hyphens';
const form = 'use host:port, or [address]:port for IPv6';
const long = `${'a'.repeat(253)}:${'1'.repeat(9)}`;
const invalidMembers: readonly (readonly [object, string, string])[] = [
  [{}, 'member', 'is missing'],
  [{ member: {} }, 'member.node_id', 'is empty'],
  [{ member: { ...n4, node_id: 'N4' } }, 'member.node_id', `${label}: use n4`],
  [{ member: { ...n4, node_id: 'a'.repeat(64) } }, 'member.node_id', '64 bytes, limit 63'],
  [{ member: { ...n4, peer_address: '' } }, 'member.peer_address', 'is empty'],
  [{ member: { ...n4, peer_address: 'n4' } }, 'member.peer_address', `has no port: ${form}`],
  [
    { member: { ...n4, peer_address: 'n4:0' } },
    'member.peer_address',
    'is 0 or missing; a port is 1 to 65535',
  ],
  [
    { member: { ...n4, peer_address: 'n4:70000' } },
    'member.peer_address',
    'has a port that is not 0 to 65535',
  ],
  [{ member: { ...n4, peer_address: long } }, 'member.peer_address', '263 bytes, limit 261'],
  [
    { member: { ...n4, client_address: '[::]:1' } },
    'member.client_address',
    'is not an address that other hosts can connect to',
  ],
  [
    { member: { ...n4, client_address: 'n4:7401' } },
    'member.client_address',
    'must differ from peer_address',
  ],
  [
    { member: { ...n4, incarnation: 'AB'.repeat(16) } },
    'member.incarnation',
    'must be 32 lower-case hex digits',
  ],
];

describe('AddMember', () => {
  test.for(invalidMembers)('rejects %j: %s: %s', async ([request, field, problem]) => {
    const reply = await send('AddMember', request);
    expect({ ...reply, response: undefined }).toEqual({
      response: undefined,
      code: status.INVALID_ARGUMENT,
      message: `${field}: ${problem}`,
      field,
    });
    expect(changes).toEqual([]);
  });

  test('always adds a learner, with canonical addresses', async () => {
    const request = { member: { ...n4, peer_address: '[::1]:07401', learner: false } };
    const { response } = await send('AddMember', request);
    const added = member('n4', { incarnation: '', peerAddress: '[::1]:7401', learner: true });
    expect(changes).toEqual([{ kind: 'add', member: added }]);
    const { responseDeserialize } = clientConstructors().Cluster.service.AddMember;
    const decoded = responseDeserialize(response ?? Buffer.alloc(0));
    expect(decoded.members.map(({ node_id, learner }) => [node_id, learner])).toEqual([
      ['n1', false],
      ['n2', false],
    ]);
  });

  test('returns learner flags and incarnations', async () => {
    respond = () => Promise.resolve([member('n4', { incarnation, learner: true })]);
    const { response } = await send('AddMember', { member: { ...n4, incarnation } });
    const { responseDeserialize } = clientConstructors().Cluster.service.AddMember;
    expect(responseDeserialize(response ?? Buffer.alloc(0))).toEqual({
      members: [{ ...n4, learner: true, incarnation, http_address: '', replica: false }],
    });
  });
});

describe('a node id', () => {
  test.for(['PromoteMember', 'RemoveMember'] as const)('is required by %s', async (method) => {
    const reply = await send(method, {});
    expect(reply).toMatchObject({
      code: status.INVALID_ARGUMENT,
      message: 'node_id: is empty',
      field: 'node_id',
    });
    expect(await send(method, { node_id: 'N1' })).toMatchObject({
      message: `node_id: ${label}: use n1`,
    });
    expect(changes).toEqual([]);
  });

  test('is optional only in TransferLeadership, and validated if present', async () => {
    await send('TransferLeadership', {});
    await send('TransferLeadership', { node_id: 'n2' });
    expect(changes).toEqual([
      { kind: 'transfer', nodeId: '' },
      { kind: 'transfer', nodeId: 'n2' },
    ]);
    expect(await send('TransferLeadership', { node_id: '-' })).toMatchObject({ field: 'node_id' });
  });

  test('reaches the node with the requested action', async () => {
    await send('PromoteMember', { node_id: 'n2' });
    await send('RemoveMember', { node_id: 'n2' });
    expect(changes).toEqual([
      { kind: 'promote', nodeId: 'n2' },
      { kind: 'remove', nodeId: 'n2' },
    ]);
  });
});

describe('a call from another host', () => {
  const calls: readonly (readonly [MethodName, object])[] = [
    ['AddMember', { member: n4 }],
    ['PromoteMember', { node_id: 'n2' }],
    ['RemoveMember', { node_id: 'n2' }],
    ['TransferLeadership', {}],
  ];

  test.for(calls)(
    '%s is rejected unless remote administration is allowed',
    async ([method, request]) => {
      const reply = await send(method, request, { peer: remote });
      expect(reply.code).toBe(status.PERMISSION_DENIED);
      expect(reply.message).toMatch(/^permission_denied: .*--allow-remote-admin$/);
      expect(changes).toEqual([]);
      // An expected error is not logged.
      expect(logged).toEqual([]);
      const allowed = await send(method, request, { peer: remote, allowRemoteAdmin: true });
      expect(allowed.code).toBeUndefined();
      expect(changes).toHaveLength(1);
    },
  );

  test('is accepted from an announced node, including a retry', async () => {
    members = [member('n1'), member('n4', { incarnation: '', learner: true })];
    const request = { member: { ...n4, incarnation } };
    expect(await send('AddMember', request, { peer: remote })).toMatchObject({ message: '' });
    members = [member('n1'), member('n4', { incarnation, learner: true })];
    expect(await send('AddMember', request, { peer: remote })).toMatchObject({ message: '' });
    expect(changes).toHaveLength(2);
  });

  test.for([
    ['was not announced', 'n5', {}],
    ['was announced with another peer address', 'n4', { peerAddress: 'n4:1' }],
    ['was announced with another client address', 'n4', { clientAddress: 'n4:1' }],
    ['is bound to another data-dir (G14)', 'n4', { incarnation: '1'.repeat(32) }],
  ] as const)('is rejected from a node that %s', async ([, name, parts]) => {
    members = [member('n1'), member(name, { incarnation: '', learner: true, ...parts })];
    const request = { member: { ...n4, incarnation } };
    const reply = await send('AddMember', request, { peer: remote });
    expect(reply.code).toBe(status.PERMISSION_DENIED);
    expect(reply.message).toContain('rollcall member add');
    expect(changes).toEqual([]);
  });
});

describe('an error from the node', () => {
  test.for([
    ['alreadyExists', status.ALREADY_EXISTS, 'already_exists'],
    ['notFound', status.NOT_FOUND, 'not_found'],
    ['failedPrecondition', status.FAILED_PRECONDITION, 'failed_precondition'],
    ['outcomeUnknown', status.ABORTED, 'outcome_unknown'],
    ['noQuorum', status.UNAVAILABLE, 'no_quorum'],
  ] as const)('%s keeps its message', async ([code, expected, reason]) => {
    respond = () => Promise.reject(new RegistryError(code, 'a sentence'));
    expect(await send('RemoveMember', { node_id: 'n2' })).toMatchObject({
      code: expected,
      message: `${reason}: a sentence`,
    });
  });
});
