// Protobuf encoding and gRPC framing of watch messages. The watch hub encodes each change once for
// all watchers; a message is a header followed by the encoded changes.
import protobuf from 'protobufjs/minimal.js';
import type { ProjectedChange, WatchFormat, WatchMessage } from '../../core/ports/watch-hub.ts';
import { frameParts } from '../../shared/net/grpc/message-reader.ts';
import { INSTANCE_FIELD as FIELD } from '../../shared/model/instance/instance-fields.ts';
import { withValidText } from '../../core/registry/index.ts';
import { putVarint, varintSize } from './encode.ts';
import { bytesTag, varintTag } from '../validation/wire-reader.ts';
import { encoderOf } from './response-encoder.ts';

const PUT = 1;
const REMOVE = 2;
const CHANGES = bytesTag(5);
const encodePolicy = encoderOf('ServiceCallPolicy');

/**
 * Encodes a Change with its WatchResponse tag and length, so that messages are assembled by
 * copying.
 */
function encodeChange(change: ProjectedChange): Uint8Array {
  const content = protobuf.Writer.create();
  content.uint32(varintTag(1)).uint32(change.kind === 'put' ? PUT : REMOVE);
  content.uint32(bytesTag(2));
  if (change.kind === 'put') content.bytes(withValidText(change.record.encoded));
  else writeIdentity(content, change);
  if (change.reason !== '') content.uint32(bytesTag(3)).string(change.reason);
  if (change.actor !== '') content.uint32(bytesTag(4)).string(change.actor);
  const length = content.len;
  // Pooled: an ArrayBuffer for each instance of a large state makes garbage collection slow.
  const framed = Buffer.allocUnsafe(1 + varintSize(length) + length);
  framed[0] = CHANGES;
  const at = putVarint(framed, 1, length);
  framed.set(content.finish(), at);
  return framed;
}

/** Writes a removed instance as an Instance with only its identifying fields. */
function writeIdentity(
  content: protobuf.Writer,
  change: Extract<ProjectedChange, { kind: 'remove' }>,
): void {
  const instance = content.fork();
  instance.uint32(bytesTag(FIELD.namespace)).string(change.namespace);
  instance.uint32(bytesTag(FIELD.service_name)).string(change.serviceName);
  instance.uint32(bytesTag(FIELD.instance_id)).string(change.instanceId);
  instance.ldelim();
}

function encodeMessage(message: WatchMessage<Uint8Array>): Uint8Array {
  const head = protobuf.Writer.create();
  if (message.revision !== 0) head.uint32(varintTag(1)).uint64(message.revision);
  head.uint32(bytesTag(2)).string(message.resumeToken);
  if (message.reset) head.uint32(varintTag(3)).bool(true);
  if (message.more) head.uint32(varintTag(4)).bool(true);
  head.uint32(varintTag(6)).uint32(message.ageMs);
  head.uint32(varintTag(7)).uint64(message.membershipIndex);
  for (const one of message.callPolicies ?? []) head.uint32(bytesTag(8)).bytes(encodePolicy(one));
  for (const name of message.exemptServices ?? []) head.uint32(bytesTag(10)).string(name);
  return frameParts([head.finish(), ...message.changes]);
}

/** A singleton, because the hub uses the format object as a cache key. */
export const protobufWatchFormat: WatchFormat<Uint8Array> = { encodeChange, encodeMessage };
