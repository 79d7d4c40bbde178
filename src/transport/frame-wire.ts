// Wire encoding of peer frames as positional arrays: [frame kind, ...]. ports/peer-protocol.ts
// documents each frame and field. The format may only be extended, and the golden files in
// test/unit/transport/golden verify it.
import {
  bytesAt,
  uintAt,
  type Fields,
  asFields,
  flagAt,
  asList,
  textAt,
} from '../lib/positional.ts';
import type {
  Beat,
  BeatFailure,
  DiskReport,
  DrainRequest,
  DrainResponse,
  FormationFrame,
  FreshnessReport,
  HeartbeatOutcome,
  HeartbeatRelay,
  PeerFrame,
  SnapshotChunk,
  SnapshotRequest,
  WriteOutcome,
  WriteRequest,
} from '../ports/peer-protocol.ts';
import {
  applyResultFromArray,
  applyResultToArray,
  commandBodyFromArray,
  commandBodyToArray,
} from '../registry/index.ts';
import { checkFrameFromFields, checkFrameToFields } from './check-wire.ts';
import { errorCodes, failureFromFields } from './failure-wire.ts';
import { indexAt, enumCodec, revisionAt, termAt } from './fields.ts';
import {
  memberAt,
  memberChangeFromFields,
  memberChangeToArray,
  memberOutcomeFromFields,
  memberOutcomeToArray,
  memberToArray,
} from './member-wire.ts';
import { requestFromFields, requestToFields } from './request-wire.ts';
import { messageFromArray, messageToArray } from './raft-wire.ts';

/**
 * The wire number of each frame kind. `formation` bootstraps a cluster. `logHold` asks the receiver
 * to retain its log after an index while the sender fetches a snapshot.
 */
const frameKinds = enumCodec<PeerFrame['kind']>({
  raft: 0,
  formation: 1,
  writeRequest: 2,
  writeResponse: 3,
  heartbeatRelay: 4,
  heartbeatRelayResponse: 5,
  lastHeartbeatRequest: 6,
  lastHeartbeatResponse: 7,
  stateHash: 8,
  snapshotRequest: 9,
  snapshotChunk: 10,
  memberRequest: 11,
  memberResponse: 12,
  diskReport: 13,
  drainRequest: 14,
  drainResponse: 15,
  checkerStatus: 16,
  checkAssignment: 17,
  checkResults: 18,
  authRequest: 19,
  authResponse: 20,
  logHold: 21,
  freshnessReport: 22,
  shutdownNotice: 23,
  probeRequest: 24,
  probeResponse: 25,
});
const writeOutcomes = enumCodec<WriteOutcome['kind'] | 'lacksDiskSpace'>({
  applied: 0,
  failed: 1,
  lacksDiskSpace: 2,
});
const heartbeatOutcomes = enumCodec<HeartbeatOutcome['kind']>({ acknowledged: 0, failed: 1 });
const beatFailures = enumCodec<BeatFailure['reason']>({ unknown: 0, fenced: 1 });

export function frameToArray(frame: PeerFrame): readonly unknown[] {
  const tag = frameKinds.numberOf(frame.kind);
  switch (frame.kind) {
    case 'raft':
      return [tag, messageToArray(frame.message)];
    case 'formation':
      return [tag, frame.known.map(memberToArray), frame.proposedUuid, frame.formed];
    case 'writeRequest': {
      const { id, body, requestId, fingerprint, actor, from, grant } = frame;
      const fields = [tag, id, commandBodyToArray(body), requestId, fingerprint, actor];
      if (grant !== undefined) return [...fields, from, grant];
      return from === '' ? fields : [...fields, from];
    }
    case 'writeResponse':
      return [tag, frame.id, writeOutcomeToArray(frame.outcome)];
    case 'heartbeatRelay':
      return [tag, frame.id, frame.beats.map(beatToArray)];
    case 'heartbeatRelayResponse':
      return [tag, frame.id, heartbeatOutcomeToArray(frame.outcome)];
    case 'lastHeartbeatRequest':
    case 'lastHeartbeatResponse':
    case 'authRequest':
    case 'authResponse':
      return [tag, frame.id, ...requestToFields(frame)];
    case 'stateHash':
      return [tag, frame.index, frame.hash];
    case 'logHold':
      return [tag, frame.index];
    case 'shutdownNotice':
      return [tag];
    case 'freshnessReport':
      return [tag, frame.term, frame.sentMs, frame.echoMs, frame.index, frame.ageMs];
    case 'snapshotRequest':
      return [tag, frame.id, frame.snapshotId, frame.chunk];
    case 'snapshotChunk': {
      const { id, snapshotId, chunk, crc, data, last } = frame;
      return [tag, id, snapshotId, chunk, crc, data, last];
    }
    case 'memberRequest':
      return [tag, frame.id, memberChangeToArray(frame.change)];
    case 'memberResponse':
      return [tag, frame.id, memberOutcomeToArray(frame.outcome)];
    case 'diskReport':
      return [tag, frame.freeBytes, frame.lowOnSpace];
    case 'drainRequest': {
      const { id, namespace, instanceId, revision, reportDurationMs } = frame;
      return [tag, id, namespace, instanceId, revision, reportDurationMs];
    }
    case 'drainResponse':
      return [tag, frame.id, frame.pending];
    case 'checkerStatus':
    case 'checkAssignment':
    case 'checkResults':
    case 'probeRequest':
    case 'probeResponse':
      return [tag, ...checkFrameToFields(frame)];
  }
}

/** Throws MalformedArrayError. */
export function frameFromArray(value: unknown): PeerFrame {
  const fields = asList(value, 'frame');
  const kind = frameKinds.nameAt(fields, 0, 'frame kind');
  switch (kind) {
    case 'raft':
      return { kind, message: messageFromArray(asFields(fields, 2, kind)[1]) };
    case 'formation':
      return formationFromFields(asFields(fields, 4, kind));
    case 'writeRequest':
      return writeRequestFromFields(
        asFields(fields, Math.min(Math.max(fields.length, 6), 8), kind),
      );
    case 'writeResponse':
      return { kind, ...responseAt(fields, kind, writeOutcomeFromFields) };
    case 'heartbeatRelay':
      return heartbeatRelayFromFields(asFields(fields, 3, kind));
    case 'heartbeatRelayResponse':
      return { kind, ...responseAt(fields, kind, heartbeatOutcomeFromFields) };
    case 'lastHeartbeatRequest':
    case 'lastHeartbeatResponse':
    case 'authRequest':
    case 'authResponse':
      return requestFromFields(kind, fields);
    case 'stateHash':
      return stateHashFromFields(asFields(fields, 3, kind));
    case 'snapshotRequest':
      return snapshotRequestFromFields(asFields(fields, 4, kind));
    case 'snapshotChunk':
      return snapshotChunkFromFields(asFields(fields, 7, kind));
    case 'memberRequest':
      asFields(fields, 3, kind);
      return {
        kind,
        id: uintAt(fields, 1, `${kind}.id`),
        change: memberChangeFromFields(asList(fields[2], `${kind}.change`)),
      };
    case 'memberResponse':
      return { kind, ...responseAt(fields, kind, memberOutcomeFromFields) };
    case 'logHold':
      return { kind, index: indexAt(asFields(fields, 2, kind), 1, `${kind}.index`) };
    case 'freshnessReport':
      return freshnessReportFromFields(asFields(fields, 6, kind));
    case 'diskReport':
      return diskReportFromFields(asFields(fields, 3, kind));
    case 'drainRequest':
      return drainRequestFromFields(asFields(fields, 6, kind));
    case 'drainResponse':
      return drainResponseFromFields(asFields(fields, 3, kind));
    case 'checkerStatus':
    case 'checkAssignment':
    case 'checkResults':
    case 'probeRequest':
    case 'probeResponse':
      return checkFrameFromFields(kind, fields);
    case 'shutdownNotice':
      asFields(fields, 1, kind);
      return { kind };
  }
}

function stateHashFromFields(fields: Fields): PeerFrame {
  const kind = 'stateHash';
  const index = indexAt(fields, 1, `${kind}.index`);
  return { kind, index, hash: textAt(fields, 2, `${kind}.hash`) };
}

/** Reads a response that consists of an id and an outcome. */
function responseAt<Outcome>(
  fields: Fields,
  kind: string,
  decode: (outcome: Fields) => Outcome,
): { readonly id: number; readonly outcome: Outcome } {
  asFields(fields, 3, kind);
  const id = uintAt(fields, 1, `${kind}.id`);
  return { id, outcome: decode(asList(fields[2], `${kind}.outcome`)) };
}

function freshnessReportFromFields(fields: Fields): FreshnessReport {
  const kind = 'freshnessReport';
  return {
    kind,
    term: termAt(fields, 1, `${kind}.term`),
    sentMs: uintAt(fields, 2, `${kind}.sentMs`),
    echoMs: uintAt(fields, 3, `${kind}.echoMs`),
    index: indexAt(fields, 4, `${kind}.index`),
    ageMs: uintAt(fields, 5, `${kind}.ageMs`),
  };
}

function diskReportFromFields(fields: Fields): DiskReport {
  const kind = 'diskReport';
  return {
    kind,
    freeBytes: uintAt(fields, 1, `${kind}.freeBytes`),
    lowOnSpace: flagAt(fields, 2, `${kind}.lowOnSpace`),
  };
}

/**
 * `reportDurationMs` is how long the receiver should keep reporting its pending watchers; 0 cancels
 * the request.
 */
function drainRequestFromFields(fields: Fields): DrainRequest {
  const kind = 'drainRequest';
  return {
    kind,
    id: uintAt(fields, 1, `${kind}.id`),
    namespace: textAt(fields, 2, `${kind}.namespace`),
    instanceId: textAt(fields, 3, `${kind}.instanceId`),
    revision: revisionAt(fields, 4, `${kind}.revision`),
    reportDurationMs: uintAt(fields, 5, `${kind}.reportDurationMs`),
  };
}

function drainResponseFromFields(fields: Fields): DrainResponse {
  const kind = 'drainResponse';
  return {
    kind,
    id: uintAt(fields, 1, `${kind}.id`),
    pending: uintAt(fields, 2, `${kind}.pending`),
  };
}

function heartbeatRelayFromFields(fields: Fields): HeartbeatRelay {
  const kind = 'heartbeatRelay';
  return {
    kind,
    id: uintAt(fields, 1, `${kind}.id`),
    beats: asList(fields[2], `${kind}.beats`).map(beatFromArray),
  };
}

/** `from` is the client's address, and `grant` is the id of the client's grant. */
function writeRequestFromFields(fields: Fields): WriteRequest {
  const kind = 'writeRequest';
  return {
    kind,
    id: uintAt(fields, 1, `${kind}.id`),
    body: commandBodyFromArray(fields[2]),
    requestId: textAt(fields, 3, `${kind}.requestId`),
    fingerprint: textAt(fields, 4, `${kind}.fingerprint`),
    actor: textAt(fields, 5, `${kind}.actor`),
    from: fields.length > 6 ? textAt(fields, 6, `${kind}.from`) : '',
    ...(fields.length > 7 ? { grant: revisionAt(fields, 7, `${kind}.grant`) } : {}),
  };
}

function snapshotRequestFromFields(fields: Fields): SnapshotRequest {
  const kind = 'snapshotRequest';
  return {
    kind,
    id: uintAt(fields, 1, `${kind}.id`),
    snapshotId: textAt(fields, 2, `${kind}.snapshotId`),
    chunk: uintAt(fields, 3, `${kind}.chunk`),
  };
}

/** Decodes a snapshot chunk. Its data is a view into the received message. */
function snapshotChunkFromFields(fields: Fields): SnapshotChunk {
  const kind = 'snapshotChunk';
  const data = bytesAt(fields, 5, `${kind}.data`);
  return {
    kind,
    id: uintAt(fields, 1, `${kind}.id`),
    snapshotId: textAt(fields, 2, `${kind}.snapshotId`),
    chunk: uintAt(fields, 3, `${kind}.chunk`),
    crc: uintAt(fields, 4, `${kind}.crc`),
    // A plain Uint8Array view, not a copy: the chunk is short-lived and makes up almost all of its
    // message.
    data: new Uint8Array(data.buffer, data.byteOffset, data.length),
    last: flagAt(fields, 6, `${kind}.last`),
  };
}

/** `known` lists the members that the sender has reached during cluster bootstrap. */
function formationFromFields(fields: Fields): FormationFrame {
  const kind = 'formation';
  return {
    kind,
    known: asList(fields[1], `${kind}.known`).map((row) =>
      memberAt(asFields(row, 4, `${kind}.known`), 0, `${kind}.known`),
    ),
    proposedUuid: textAt(fields, 2, `${kind}.proposedUuid`),
    formed: flagAt(fields, 3, `${kind}.formed`),
  };
}

function writeOutcomeToArray(outcome: WriteOutcome): readonly unknown[] {
  switch (outcome.kind) {
    case 'applied':
      return [writeOutcomes.numberOf('applied'), applyResultToArray(outcome.result)];
    case 'failed': {
      const wireKind = outcome.exhausted === 'diskSpace' ? 'lacksDiskSpace' : 'failed';
      const { code, message } = outcome;
      return [writeOutcomes.numberOf(wireKind), errorCodes.numberOf(code), message];
    }
  }
}

function writeOutcomeFromFields(fields: Fields): WriteOutcome {
  const kind = writeOutcomes.nameAt(fields, 0, 'outcome kind');
  switch (kind) {
    case 'applied':
      return { kind, result: applyResultFromArray(asFields(fields, 2, kind)[1]) };
    case 'failed':
      return failureFromFields(fields);
    case 'lacksDiskSpace':
      return { ...failureFromFields(fields), exhausted: 'diskSpace' };
  }
}

function heartbeatOutcomeToArray(outcome: HeartbeatOutcome): readonly unknown[] {
  const tag = heartbeatOutcomes.numberOf(outcome.kind);
  switch (outcome.kind) {
    case 'acknowledged': {
      const failures = outcome.failures.map(({ position, reason }) => [
        position,
        beatFailures.numberOf(reason),
      ]);
      return [tag, outcome.revision, failures, Math.round(outcome.heartbeatIntervalMs)];
    }
    case 'failed':
      return [tag, errorCodes.numberOf(outcome.code), outcome.message];
  }
}

function heartbeatOutcomeFromFields(fields: Fields): HeartbeatOutcome {
  const kind = heartbeatOutcomes.nameAt(fields, 0, 'outcome kind');
  switch (kind) {
    case 'acknowledged':
      asFields(fields, 4, kind);
      return {
        kind,
        revision: revisionAt(fields, 1, `${kind}.revision`),
        failures: asList(fields[2], `${kind}.failures`).map(beatFailureFromArray),
        heartbeatIntervalMs: uintAt(fields, 3, `${kind}.heartbeatIntervalMs`),
      };
    case 'failed':
      return failureFromFields(fields);
  }
}

const beatToArray = (beat: Beat): readonly unknown[] => [
  beat.namespace,
  beat.instanceId,
  beat.generation,
  ...(beat.grant === undefined ? [] : [beat.grant]),
];

function beatFromArray(value: unknown): Beat {
  const all = asList(value, 'beat');
  const fields = asFields(all, all.length === 4 ? 4 : 3, 'beat');
  return {
    namespace: textAt(fields, 0, 'beat.namespace'),
    instanceId: textAt(fields, 1, 'beat.instanceId'),
    generation: revisionAt(fields, 2, 'beat.generation'),
    ...(fields.length === 4 ? { grant: revisionAt(fields, 3, 'beat.grant') } : {}),
  };
}

function beatFailureFromArray(value: unknown): BeatFailure {
  const fields = asFields(value, 2, 'beat failure');
  return {
    position: uintAt(fields, 0, 'beat failure.position'),
    reason: beatFailures.nameAt(fields, 1, 'beat failure.reason'),
  };
}
