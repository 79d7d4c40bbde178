// The wire format of peer streams. Each gRPC message is a rollcall.peer.v1.PeerMessage whose
// `payload` values are msgpack arrays [payload kind, ...]. Because `payload` is a repeated field,
// protobuf messages can be merged by concatenation.
import { assert } from '../../shared/lib/assert.ts';
import {
  added,
  type Codec,
  enumeration,
  indexField,
  inline,
  nodeIdField,
  struct,
  termField,
  text,
  uint,
  union,
} from '../../shared/msgpack/codec.ts';
import { logIndex, type NodeId, term } from '../../shared/lib/ids.ts';
import {
  type Fields,
  asList,
  MalformedArrayError,
  packView,
  unpack,
} from '../../shared/msgpack/positional.ts';
import {
  type Hello,
  type PeerFrame,
  PROTOCOL_VERSION,
  type Rejection,
  type RejectionReason,
} from '../ports/peer-protocol.ts';
import { frameFromArray, frameToArray } from './frame-wire.ts';
import { identityLayout, incarnations } from './member-wire.ts';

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

/**
 * The wire number of each reason. `copy` means that another process is running with a copy of the
 * same data directory.
 */
const rejectionReasons = enumeration<RejectionReason>({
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
const helloLayout = {
  protocolVersion: uint,
  clusterId: text,
  clusterUuid: text,
  ...identityLayout,
  softwareVersion: text,
  target: nodeIdField,
  configurationIndex: added(indexField, logIndex(0)),
  lastTerm: added(termField, term(0)),
};
const NO_INCARNATIONS: readonly string[] = [];
/** With the fields added within version 1. Other versions may use these positions differently. */
const helloV1Layout = {
  ...helloLayout,
  replaces: added(incarnations, NO_INCARNATIONS),
  newestFrame: added(uint, 0),
  commandLevel: added(uint, 0),
  link: added(uint, 0),
  httpAddress: added(text, ''),
  replica: added(uint, 0),
};
const helloFields = struct('hello', helloV1Layout);

const helloCodec: Codec<{ hello: Hello; link: number | undefined }, Fields> = {
  encode({ hello, link = 0 }) {
    const { newestFrame = 0, commandLevel = 0, httpAddress = '' } = hello;
    const replaces = hello.replaces?.length ? hello.replaces : NO_INCARNATIONS;
    const later = { replaces, newestFrame, commandLevel, link, httpAddress };
    return helloFields.encode({ ...hello, ...later, replica: hello.replica ? 1 : 0 });
  },
  decode(wire, what) {
    const fields = asList(wire, what);
    // Unknown trailing fields are ignored, because the sender cannot know the receiver's version.
    const known = Object.keys(fields[0] === PROTOCOL_VERSION ? helloV1Layout : helloLayout);
    const { replaces, newestFrame, commandLevel, link, httpAddress, replica, ...fixed } =
      helloFields.decode(fields.slice(0, known.length));
    const hello: Hello = {
      ...fixed,
      ...(replaces.length > 0 && { replaces }),
      ...(newestFrame > 0 && { newestFrame }),
      ...(commandLevel > 0 && { commandLevel }),
      ...(httpAddress !== '' && { httpAddress }),
      ...(replica === 1 && { replica: true }),
    };
    return { hello, link: link || undefined };
  },
};

type Handshake = Exclude<Payload, { kind: 'frames' }>;

/** The tag of the payload [tag, ...frames]. */
const FRAMES = 2;

const handshake = union<Handshake>('payload', {
  hello: [0, helloCodec],
  refusal: [1, { refusal: inline('refusal', { reason: rejectionReasons, message: text }) }],
  bulk: [3, { bulk: inline('bulk', { nodeId: nodeIdField, link: uint }) }],
});

export const encodeHello = (hello: Hello, link?: number): Buffer =>
  encodePayload({ kind: 'hello', hello, link });

export const encodeBulkHello = (bulk: BulkHello): Buffer => encodePayload({ kind: 'bulk', bulk });

export const encodeRejection = (refusal: Rejection): Buffer =>
  encodePayload({ kind: 'refusal', refusal });

/**
 * Encodes the frames in order as one message, or as several if needed to stay within `maxBytes`.
 * Throws InvariantError if a single frame does not fit; its producer must respect the limit.
 */
export function encodeFrames(frames: readonly PeerFrame[], maxBytes: number): readonly Buffer[] {
  const fields: unknown[] = [FRAMES];
  for (const frame of frames) fields.push(frameToArray(frame));
  const packed = packView(fields);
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
    const fields = asList(unpack(bytes), 'payload');
    if (fields[0] !== FRAMES) return handshake.decode(fields);
    return { kind: 'frames', frames: fields.slice(1).map(frameFromArray) };
  } catch (cause) {
    if (!(cause instanceof MalformedArrayError)) throw cause;
    throw new WireError(cause.message, { cause });
  }
}

const encodePayload = (payload: Handshake): Buffer =>
  toPeerMessage(packView(handshake.encode(payload)));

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
