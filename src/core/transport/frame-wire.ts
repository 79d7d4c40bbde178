// Wire encoding of peer frames as positional arrays: [frame kind, ...]. core/ports/peer-protocol.ts
// documents each frame and field. The format may only be extended, and the golden files in
// test/unit/core/transport/golden verify it.
import {
  indexField as index,
  revisionField as revision,
  added,
  binary,
  convert,
  enumeration,
  flag,
  inline,
  list,
  malformed,
  maybe,
  nodeIdField,
  optional,
  struct,
  termField,
  text,
  uint,
  union,
} from '../../shared/msgpack/codec.ts';
import type {
  Beat,
  BeatFailure,
  ConnectionItem,
  GrantUse,
  HeartbeatOutcome,
  PeerFrame,
  WriteOutcome,
} from '../ports/peer-protocol.ts';
import {
  type Authentication,
  type CheckResultItem,
  type CommandBody,
  commandBodyCodec,
  loadGrant,
  resultCodec,
  type RuleScope,
  storeGrant,
} from '../registry/index.ts';
import { failureLayout } from './failure-wire.ts';
import { identityLayout, memberChangeCodec, memberOutcomeCodec } from './member-wire.ts';
import { messageCodec } from './raft-wire.ts';
import type { CallerRow } from '../ports/callers.ts';

const id = uint;
const instance = { namespace: text, instanceId: text };
/** The decoder accepts only integers. */
const roundedMs = convert(uint, Math.round, (ms) => ms);

type Failure = Omit<Extract<WriteOutcome, { kind: 'failed' }>, 'kind' | 'exhausted'>;
type WireOutcome =
  | Exclude<WriteOutcome, Failure>
  | (Failure & { kind: 'failed' })
  | (Failure & { kind: 'lacksDiskSpace' });

const writeOutcome = convert(
  union<WireOutcome>('outcome', {
    applied: [0, { result: resultCodec }],
    failed: [1, failureLayout],
    lacksDiskSpace: [2, failureLayout],
  }),
  (outcome: WriteOutcome): WireOutcome =>
    outcome.kind === 'failed' && outcome.exhausted === 'diskSpace'
      ? { ...outcome, kind: 'lacksDiskSpace' }
      : outcome,
  (wire): WriteOutcome =>
    wire.kind === 'lacksDiskSpace' ? { ...wire, kind: 'failed', exhausted: 'diskSpace' } : wire,
);

const beat = struct<Beat>('beat', { ...instance, generation: revision, grant: optional(revision) });
const beatFailure = struct<BeatFailure>('beat failure', {
  position: uint,
  reason: enumeration({ unknown: 0, fenced: 1 }),
});
const heartbeatOutcome = union<HeartbeatOutcome>('outcome', {
  acknowledged: [0, { revision, failures: list(beatFailure), heartbeatIntervalMs: roundedMs }],
  failed: [1, failureLayout],
});

/** A plain view, not a copy: a chunk is short-lived and makes up almost all of its message. */
const data = convert(
  binary,
  (bytes: Uint8Array) => bytes,
  (bytes) => new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length),
);

/** Encoded like the command with which the leader records them in the log. */
const checkResults = convert(
  commandBodyCodec,
  (items: readonly CheckResultItem[]): CommandBody => ({ kind: 'recordChecks', items }),
  (body, what) =>
    body.kind === 'recordChecks' ? body.items : malformed(what, `unexpected ${body.kind}`),
);

/** Whether access control is enabled, and the name and content of the client's grant. */
const authentication = convert(
  struct('authentication', { enabled: flag, name: optional(text), stored: optional(binary) }),
  ({ enabled, grant }: Authentication) => ({
    enabled,
    name: grant?.name,
    stored: grant && storeGrant(grant),
  }),
  ({ enabled, name, stored }, what) => ({
    enabled,
    grant: name === undefined ? undefined : loadGrant(name, binary.decode(stored, what)),
  }),
);

const known = list(struct('member', identityLayout));
const principal = { actor: text, from: added(text, ''), grant: optional(revision) };
const credentials = inline('credentials', { digest: text, actor: text, from: text });
const assignment = { term: uint, number: uint };
const checkers = list(nodeIdField);
const scope = { namespace: text, service: text };
const scopes = list(struct<RuleScope>('scope', scope));
const grantUses = list(struct<GrantUse>('grant use', { ...scope, count: uint, names: list(text) }));
const callersQuery = { ...scope, caller: text, mayOperate: scopes, mayRead: scopes, after: text };
const callerRow = struct<CallerRow>('caller', {
  ...scope,
  name: text,
  principal: text,
  address: text,
  api: enumeration({ watch: 0, list: 1, xds: 2, dns: 3, consul: 4, 'consul-dns': 5 }),
  software: text,
  guess: text,
  streams: uint,
  drainsWait: flag,
  behindMs: uint,
  inUse: list(text),
  idleMs: uint,
});
const connection = struct<ConnectionItem>('connection', {
  ...instance,
  generation: revision,
  isClosed: flag,
  wasReached: flag,
  renewedAtMs: roundedMs,
});
const probeResult = enumeration({ passed: 0, warning: 1, failed: 2, unknown: 3 });

export const { encode: frameToArray, decode: frameFromArray } = union<PeerFrame>('frame', {
  raft: [0, { message: messageCodec }],
  formation: [1, { known, proposedUuid: text, formed: flag }],
  writeRequest: [
    2,
    { id, body: commandBodyCodec, requestId: text, fingerprint: text, ...principal },
  ],
  writeResponse: [3, { id, outcome: writeOutcome }],
  heartbeatRelay: [4, { id, beats: list(beat) }],
  heartbeatRelayResponse: [5, { id, outcome: heartbeatOutcome }],
  lastHeartbeatRequest: [6, { id, ...instance }],
  lastHeartbeatResponse: [7, { id, unixTimeMs: maybe(roundedMs) }],
  stateHash: [8, { index, hash: text }],
  snapshotRequest: [9, { id, snapshotId: text, chunk: uint }],
  snapshotChunk: [10, { id, snapshotId: text, chunk: uint, crc: uint, data, last: flag }],
  memberRequest: [11, { id, change: memberChangeCodec }],
  memberResponse: [12, { id, outcome: memberOutcomeCodec }],
  diskReport: [13, { freeBytes: uint, lowOnSpace: flag }],
  drainRequest: [14, { id, ...instance, revision, reportDurationMs: uint }],
  drainResponse: [15, { id, pending: uint }],
  checkerStatus: [16, { canProbe: flag, reportedMs: uint }],
  checkAssignment: [17, { ...assignment, checkers, allPartitioned: flag, reportedMs: uint }],
  checkResults: [18, { ...assignment, items: checkResults }],
  authRequest: [19, { id, credentials }],
  authResponse: [20, { id, authentication: maybe(authentication) }],
  logHold: [21, { index }],
  freshnessReport: [22, { term: termField, sentMs: uint, echoMs: uint, index, ageMs: uint }],
  shutdownNotice: [23, {}],
  probeRequest: [24, { id, ...instance, generation: revision, check: text }],
  probeResponse: [25, { id, result: probeResult, output: text }],
  clockRequest: [26, { sentMs: uint }],
  clockResponse: [27, { sentMs: uint, unixMs: uint }],
  grantUseRequest: [28, { id, name: text, mayRead: scopes, mayRegister: scopes }],
  grantUseResponse: [29, { id, instances: grantUses, watches: grantUses }],
  pinnedReport: [30, { count: uint }],
  blockersRequest: [31, { id, ...instance, revision }],
  blockersResponse: [32, { id, blockers: list(text) }],
  callersRequest: [33, { id, ...callersQuery, limit: uint }],
  callersResponse: [34, { id, rows: list(callerRow), observedMs: roundedMs, evicted: flag }],
  overloadReport: [35, { waitMs: uint }],
  connectionReport: [36, { items: list(connection) }],
});
