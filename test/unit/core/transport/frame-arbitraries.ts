// Random peer frames, for round trips and for mutation.
import * as fc from 'fast-check';
import { logIndex, nodeId, revision, term } from '../../../../src/shared/lib/ids.ts';
import type { ErrorCode } from '../../../../src/shared/model/protocol/registry-error.ts';
import {
  MAX_LOG_LOSSES,
  type Member,
  type MemberChange,
  type MemberIdentity,
  type PeerFrame,
} from '../../../../src/core/ports/peer-protocol.ts';
import type { EntryKind, Message } from '../../../../src/core/raft/index.ts';
import type {
  ApplyResult,
  CommandBody,
  Lifecycle,
  RegisterItem,
  CheckResultItem,
} from '../../../../src/core/registry/index.ts';
import { tagged } from '../../../support/properties.ts';
import { callerFrames } from '../../../support/caller-frames.ts';

const count = fc.oneof(fc.nat(300), fc.maxSafeNat());
const index = count.map(logIndex);
const termNumber = count.map(term);
const revisionNumber = count.map(revision);
const text = fc.string({ unit: 'grapheme', maxLength: 40 });
const bytes = fc.uint8Array({ maxLength: 400 });
const flag = fc.boolean();

const vote = { term: termNumber, lastLogIndex: index, lastLogTerm: termNumber };
const appendEntries = fc
  .record({
    head: fc.record({
      term: termNumber,
      session: count,
      prevLogIndex: fc.oneof(fc.nat(300), fc.nat(2 ** 40)).map(logIndex),
      prevLogTerm: termNumber,
      leaderCommit: index,
    }),
    rows: fc.array(
      fc.record({
        term: termNumber,
        kind: fc.constantFrom<EntryKind>('bootstrap', 'noop', 'command', 'membership'),
        payload: bytes,
      }),
      { maxLength: 20 },
    ),
  })
  .map(({ head, rows }) => ({
    kind: 'appendEntries' as const,
    ...head,
    entries: rows.map((row, position) => ({
      ...row,
      index: logIndex(head.prevLogIndex + 1 + position),
    })),
  }));

const message: fc.Arbitrary<Message> = fc.oneof(
  tagged('preVote', { ...vote }),
  tagged('requestVote', { ...vote, transfer: flag }),
  fc.record({
    kind: fc.constantFrom('preVoteResponse' as const, 'requestVoteResponse' as const),
    term: termNumber,
    voteGranted: flag,
  }),
  appendEntries,
  tagged('appendEntriesResponse', {
    term: termNumber,
    session: count,
    success: flag,
    matchIndex: index,
    conflictTerm: termNumber,
    conflictIndex: index,
  }),
  tagged('heartbeat', {
    term: termNumber,
    session: count,
    leaderCommit: index,
    round: count,
    quiesceTicks: count,
  }),
  tagged('heartbeatResponse', { term: termNumber, session: count, round: count }),
  tagged('readIndexRequest', { term: termNumber, context: count }),
  tagged('readIndexResponse', {
    term: termNumber,
    context: count,
    readIndex: fc.option(index, { nil: undefined }),
  }),
  tagged('installSnapshot', { term: termNumber, session: count }),
  tagged('installSnapshotResponse', { term: termNumber, session: count, index }),
  fc.record({
    kind: fc.constantFrom('snapshotWanted' as const, 'timeoutNow' as const),
    term: termNumber,
  }),
);

const lifecycle = fc.constantFrom<Lifecycle>('serving', 'starting', 'draining');
const item: fc.Arbitrary<RegisterItem> = fc.record({
  namespace: text,
  serviceName: text,
  instanceId: text,
  lifecycle,
  ttlMs: count,
  body: bytes,
});
const key = { namespace: text, instanceId: text, generation: revisionNumber };
const body: fc.Arbitrary<CommandBody> = fc.oneof(
  tagged('register', { item, ifGeneration: revisionNumber }),
  tagged('registerBatch', { items: fc.array(item, { maxLength: 5 }) }),
  tagged('deregister', { ...key, reason: text }),
  tagged('setStatus', {
    ...key,
    lifecycle: fc.option(lifecycle, { nil: undefined }),
    maintenance: fc.option(flag, { nil: undefined }),
    reason: text,
  }),
  tagged('expire', { items: fc.array(fc.record(key), { maxLength: 5 }) }),
);

const at = { revision: revisionNumber };
const result: fc.Arbitrary<ApplyResult> = fc.oneof(
  tagged('registered', { ...at, generations: fc.array(revisionNumber, { maxLength: 5 }) }),
  tagged('deregistered', { ...at, existed: flag }),
  tagged('statusSet', { ...at }),
  tagged('expired', { ...at, count }),
  tagged('notFound', { ...at }),
  tagged('generationNotCurrent', { ...at, current: revisionNumber }),
  tagged('requestIdReused', { ...at }),
  tagged('tooManyInstances', { ...at, limit: count }),
);

const failed = tagged('failed', {
  code: fc.constantFrom<ErrorCode>(
    'invalidArgument',
    'notFound',
    'alreadyExists',
    'failedPrecondition',
    'notLeader',
    'noQuorum',
    'behind',
    'shuttingDown',
    'outcomeUnknown',
    'resourceExhausted',
    'unimplemented',
  ),
  message: text,
});
const name = fc.string({ minLength: 1, maxLength: 63 }).map(nodeId);
const identity = { nodeId: name, incarnation: text, peerAddress: text, clientAddress: text };
const member: fc.Arbitrary<MemberIdentity> = fc.record(identity);
const changed: fc.Arbitrary<Member> = fc.record({ ...identity, learner: flag });
const change: fc.Arbitrary<MemberChange> = fc.oneof(
  tagged('add', { member: changed }),
  fc.record({ kind: fc.constantFrom('promote' as const, 'remove' as const), nodeId: name }),
  tagged('transfer', { nodeId: fc.oneof(name, fc.constant('' as const)) }),
  tagged('replace', { lost: fc.array(text, { maxLength: MAX_LOG_LOSSES }), member }),
);

const verdictItem: fc.Arbitrary<CheckResultItem> = fc.record({
  ...key,
  check: text,
  status: fc.constantFrom('healthy' as const, 'unhealthy' as const),
  output: text,
  sinceMs: count,
  checkedAtMs: count,
  nodeId: text,
});

const scope = { namespace: fc.string(), service: fc.string() };
const scopes = fc.array(fc.record(scope), { maxLength: 3 });
const grantUses = fc.array(fc.record({ ...scope, count, names: fc.array(fc.string()) }), {
  maxLength: 3,
});

export const peerFrame: fc.Arbitrary<PeerFrame> = fc.oneof(
  { arbitrary: tagged('raft', { message }), weight: 4 },
  tagged('formation', {
    known: fc.array(member, { maxLength: 7 }),
    proposedUuid: text,
    formed: flag,
  }),
  tagged('writeRequest', {
    id: count,
    body,
    requestId: text,
    fingerprint: text,
    actor: text,
    from: fc.constantFrom('', '10.0.0.1'),
  }),
  tagged('heartbeatRelay', {
    id: count,
    beats: fc.array(fc.record({ ...key, grant: revisionNumber }), { maxLength: 10 }),
  }),
  tagged('writeResponse', {
    id: count,
    outcome: fc.oneof(
      tagged('applied', { result }),
      failed,
      failed.map((outcome) => ({ ...outcome, exhausted: 'diskSpace' as const })),
    ),
  }),
  tagged('heartbeatRelay', { id: count, beats: fc.array(fc.record(key), { maxLength: 10 }) }),
  tagged('heartbeatRelayResponse', {
    id: count,
    outcome: fc.oneof(
      tagged('acknowledged', {
        revision: revisionNumber,
        failures: fc.array(
          fc.record({
            position: count,
            reason: fc.constantFrom('unknown' as const, 'fenced' as const),
          }),
          { maxLength: 5 },
        ),
        heartbeatIntervalMs: count,
      }),
      failed,
    ),
  }),
  tagged('lastHeartbeatRequest', { id: count, namespace: text, instanceId: text }),
  tagged('lastHeartbeatResponse', { id: count, unixTimeMs: fc.option(count, { nil: undefined }) }),
  tagged('stateHash', { index, hash: text }),
  tagged('snapshotRequest', { id: count, snapshotId: text, chunk: count }),
  tagged('snapshotChunk', {
    id: count,
    snapshotId: text,
    chunk: count,
    crc: count,
    data: bytes,
    last: flag,
  }),
  tagged('memberRequest', { id: count, change }),
  tagged('memberResponse', {
    id: count,
    outcome: fc.oneof(tagged('done', { members: fc.array(changed, { maxLength: 7 }) }), failed),
  }),
  tagged('diskReport', { freeBytes: count, lowOnSpace: flag }),
  tagged('drainRequest', {
    id: count,
    namespace: text,
    instanceId: text,
    revision: revisionNumber,
    reportDurationMs: count,
  }),
  tagged('drainResponse', { id: count, pending: count }),
  tagged('checkerStatus', { canProbe: flag, reportedMs: count }),
  tagged('checkAssignment', {
    term: count,
    number: count,
    checkers: fc.array(name, { maxLength: 7 }),
    allPartitioned: flag,
    reportedMs: count,
  }),
  tagged('checkResults', {
    term: count,
    number: count,
    items: fc.array(verdictItem, { maxLength: 5 }),
  }),
  tagged('logHold', { index }),
  tagged('shutdownNotice', {}),
  tagged('grantUseRequest', { id: count, name: fc.string(), mayRead: scopes, mayRegister: scopes }),
  tagged('grantUseResponse', { id: count, instances: grantUses, watches: grantUses }),
  tagged('pinnedReport', { count }),
  tagged('overloadReport', { waitMs: count }),
  tagged('connectionReport', {
    items: fc.array(
      fc.record({
        namespace: fc.string(),
        instanceId: fc.string(),
        generation: revisionNumber,
        isClosed: flag,
        wasReached: flag,
        renewedAtMs: count,
      }),
    ),
  }),
  fc.constantFrom(...callerFrames),
  tagged('clockRequest', { sentMs: count }),
  tagged('clockResponse', { sentMs: count, unixMs: count }),
  tagged('probeRequest', {
    id: count,
    namespace: fc.string(),
    instanceId: fc.string(),
    generation: count.map(revision),
    check: fc.string(),
  }),
  tagged('probeResponse', {
    id: count,
    result: fc.constantFrom('passed', 'warning', 'failed', 'unknown'),
    output: fc.string(),
  }),
  tagged('freshnessReport', {
    term: termNumber,
    sentMs: count,
    echoMs: count,
    index,
    ageMs: count,
  }),
  tagged('authRequest', {
    id: count,
    credentials: fc.record({ digest: text, actor: text, from: text }),
  }),
  tagged('authResponse', {
    id: count,
    authentication: fc.option(fc.record({ enabled: flag, grant: fc.constant(undefined) }), {
      nil: undefined,
    }),
  }),
);
