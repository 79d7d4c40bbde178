// The wire format of peer streams. Each gRPC message is a rollcall.peer.v1.PeerMessage whose
// `payload` values are msgpack arrays [payload kind, ...]. Because `payload` is a repeated field,
// protobuf messages can be merged by concatenation.
import { assert } from '../lib/assert.ts';
import { logIndex, type NodeId, term } from '../lib/ids.ts';
import {
  uintAt,
  type Fields,
  asFields,
  asList,
  MalformedArrayError,
  packView,
  textAt,
  unpack,
} from '../lib/positional.ts';
import {
  type Hello,
  type PeerFrame,
  PROTOCOL_VERSION,
  type Rejection,
  type RejectionReason,
} from '../ports/peer-protocol.ts';
import { indexAt, nodeIdAt, enumCodec, termAt } from './fields.ts';
import { frameFromArray, frameToArray } from './frame-wire.ts';
import { incarnationsAt, memberAt, memberToArray } from './member-wire.ts';

/** The path of the only method of rollcall.peer.v1.Peer. */
export const EXCHANGE_PATH = '/rollcall.peer.v1.Peer/Exchange';

/** A peer sent invalid bytes, and its stream is dropped. The message says what was expected. */
export class WireError extends Error {
  override readonly name = 'WireError';
}

/**
 * A stream starts with a handshake: the dialer sends `hello` (or `bulk` on a bulk stream), and the
 * server responds to `hello` with its own or with a `refusal`. The dialer then sends `frames`.
 */
export type Payload =
  | { readonly kind: 'hello'; readonly hello: Hello; readonly link: number | undefined }
  | { readonly kind: 'bulk'; readonly bulk: BulkHello }
  | { readonly kind: 'refusal'; readonly refusal: Rejection }
  | { readonly kind: 'frames'; readonly frames: readonly PeerFrame[] };

/** The first message on the bulk stream of a link. */
export interface BulkHello {
  /** The dialing node. */
  readonly nodeId: NodeId;
  /** The link number from the hello of the urgent stream. */
  readonly link: number;
}

const payloadKinds = enumCodec<Payload['kind']>({ hello: 0, refusal: 1, frames: 2, bulk: 3 });
/**
 * The wire number of each reason. `copy` means that another process is running with a copy of the
 * same data directory.
 */
const rejectionReasons = enumCodec<RejectionReason>({
  protocolVersion: 0,
  otherCluster: 1,
  wrongTarget: 2,
  notAMember: 3,
  otherIncarnation: 4,
  removed: 5,
  copy: 6,
});

/** Tag of `repeated bytes payload = 1`. */
const PAYLOAD_TAG = 0x0a;
/** Maximum size of the tag and length prefix. */
const MAX_HEADER_BYTES = 6;

/**
 * The first ten fields have fixed positions in all protocol versions, so that a rejection can name
 * the peer's version. Later fields were added without a new protocol version; older nodes neither
 * read nor send them. `link` is a random number that pairs a bulk stream with this stream; a server
 * that supports bulk streams echoes it.
 */
export function encodeHello(hello: Hello, link?: number): Buffer {
  return encodePayload([
    payloadKinds.numberOf('hello'),
    hello.protocolVersion,
    hello.clusterId,
    hello.clusterUuid,
    ...memberToArray(hello),
    hello.softwareVersion,
    hello.target,
    ...optionalFields(hello, link),
  ]);
}

/** Returns the optional fields, omitting trailing ones that are zero or empty. */
function optionalFields(hello: Hello, link: number | undefined): readonly unknown[] {
  const { configurationIndex, lastTerm, replaces = [], newestFrame = 0, commandLevel = 0 } = hello;
  const { httpAddress = '' } = hello;
  const positions = [configurationIndex, lastTerm, replaces, newestFrame, commandLevel];
  const fields = [...positions, link ?? 0, httpAddress, hello.replica === true ? 1 : 0];
  const last = fields.findLastIndex((field) =>
    typeof field === 'number' ? field !== 0 : field.length > 0,
  );
  return fields.slice(0, last + 1);
}

export function encodeBulkHello({ nodeId, link }: BulkHello): Buffer {
  return encodePayload([payloadKinds.numberOf('bulk'), nodeId, link]);
}

export function encodeRejection({ reason, message }: Rejection): Buffer {
  const tag = rejectionReasons.numberOf(reason);
  return encodePayload([payloadKinds.numberOf('refusal'), tag, message]);
}

/**
 * Encodes the frames in order as one message, or as several if needed to stay within `maxBytes`.
 * Throws InvariantError if a single frame does not fit; its producer must respect the limit.
 */
export function encodeFrames(frames: readonly PeerFrame[], maxBytes: number): readonly Buffer[] {
  const packed = packView([payloadKinds.numberOf('frames'), ...frames.map(frameToArray)]);
  if (packed.length + MAX_HEADER_BYTES <= maxBytes) return [toPeerMessage(packed)];
  assert(frames.length > 1, `a peer frame of ${packed.length} bytes exceeds ${maxBytes}`);
  const half = frames.length >>> 1;
  return [
    ...encodeFrames(frames.slice(0, half), maxBytes),
    ...encodeFrames(frames.slice(half), maxBytes),
  ];
}

/**
 * Decodes the payloads of one gRPC message. Throws WireError if it is invalid in this protocol
 * version.
 */
export function decodeMessage(message: Uint8Array): readonly Payload[] {
  const payloads: Payload[] = [];
  let position = 0;
  while (position < message.length) {
    const { start, end } = payloadAt(message, position);
    payloads.push(readPayload(message.subarray(start, end)));
    position = end;
  }
  if (payloads.length === 0) throw new WireError('message without payload');
  return payloads;
}

function readPayload(bytes: Uint8Array): Payload {
  try {
    return decodePayload(bytes);
  } catch (cause) {
    if (!(cause instanceof MalformedArrayError)) throw cause;
    throw new WireError(cause.message, { cause });
  }
}

function decodePayload(bytes: Uint8Array): Payload {
  const fields = asList(unpack(bytes), 'payload');
  const kind = payloadKinds.nameAt(fields, 0, 'payload kind');
  switch (kind) {
    case 'hello':
      return { kind, hello: helloFromFields(fields), link: linkFromFields(fields) };
    case 'refusal': {
      const reason = rejectionReasons.nameAt(asFields(fields, 3, kind), 1, 'refusal.reason');
      return { kind, refusal: { reason, message: textAt(fields, 2, 'refusal.message') } };
    }
    case 'bulk': {
      const [nodeId, link] = [
        nodeIdAt(asFields(fields, 3, kind), 1, 'bulk.nodeId'),
        uintAt(fields, 2, 'bulk.link'),
      ];
      return { kind, bulk: { nodeId, link } };
    }
    case 'frames':
      return { kind, frames: fields.slice(1).map(frameFromArray) };
  }
}

function helloFromFields(fields: Fields): Hello {
  const protocolVersion = uintAt(fields, 1, 'hello.protocolVersion');
  return {
    protocolVersion,
    clusterId: textAt(fields, 2, 'hello.clusterId'),
    clusterUuid: textAt(fields, 3, 'hello.clusterUuid'),
    ...memberAt(fields, 4, 'hello'),
    softwareVersion: textAt(fields, 8, 'hello.softwareVersion'),
    target: nodeIdAt(fields, 9, 'hello.target'),
    configurationIndex:
      fields.length > 10 ? indexAt(fields, 10, 'hello.configurationIndex') : logIndex(0),
    lastTerm: fields.length > 11 ? termAt(fields, 11, 'hello.lastTerm') : term(0),
    ...(protocolVersion === PROTOCOL_VERSION ? addedInV1(fields) : {}),
  };
}

function linkFromFields(fields: Fields): number | undefined {
  if (fields[1] !== PROTOCOL_VERSION || fields.length <= 15) return undefined;
  return uintAt(fields, 15, 'hello.link') || undefined;
}

/**
 * Decodes the fields added within version 1. Other versions may use these positions differently.
 */
function addedInV1(
  fields: Fields,
): Pick<Hello, 'replaces' | 'newestFrame' | 'commandLevel' | 'httpAddress' | 'replica'> {
  const replaces = fields.length > 12 ? incarnationsAt(fields, 12, 'hello.replaces') : [];
  const newestFrame = fields.length > 13 ? uintAt(fields, 13, 'hello.newestFrame') : 0;
  const commandLevel = fields.length > 14 ? uintAt(fields, 14, 'hello.commandLevel') : 0;
  const httpAddress = fields.length > 16 ? textAt(fields, 16, 'hello.httpAddress') : '';
  const isReplica = fields.length > 17 && uintAt(fields, 17, 'hello.replica') === 1;
  return {
    ...(replaces.length > 0 ? { replaces } : {}),
    ...(newestFrame > 0 ? { newestFrame } : {}),
    ...(commandLevel > 0 ? { commandLevel } : {}),
    ...(httpAddress === '' ? {} : { httpAddress }),
    ...(isReplica && { replica: true }),
  };
}

const encodePayload = (fields: readonly unknown[]): Buffer => toPeerMessage(packView(fields));

/** Prefixes the payload with tag and length. Copies it, because the packer reuses its buffer. */
function toPeerMessage(payload: Uint8Array): Buffer {
  const header = [PAYLOAD_TAG];
  for (let rest = payload.length; ; rest >>>= 7) {
    if (rest < 0x80) {
      header.push(rest);
      break;
    }
    header.push((rest & 0x7f) | 0x80);
  }
  const message = Buffer.allocUnsafe(header.length + payload.length);
  message.set(header);
  message.set(payload, header.length);
  return message;
}

function payloadAt(message: Uint8Array, position: number): { start: number; end: number } {
  if (message[position] !== PAYLOAD_TAG) throw new WireError('not a PeerMessage');
  let length = 0;
  for (let offset = 0; offset < 4; offset++) {
    const byte = message[position + 1 + offset];
    if (byte === undefined) throw new WireError('truncated PeerMessage');
    length |= (byte & 0x7f) << (7 * offset);
    if (byte < 0x80) {
      const start = position + 2 + offset;
      if (start + length > message.length) throw new WireError('truncated PeerMessage');
      return { start, end: start + length };
    }
  }
  throw new WireError('payload length varint is too long');
}
