// Hand-written encoders for the responses on hot paths: Register, Heartbeat and the lists.
// Instances are not re-encoded: the catalogue's stored bytes are copied in.
import protobuf from 'protobufjs/minimal.js';
import { frameParts } from '../../shared/net/grpc/message-reader.ts';
import type { HeartbeatResult } from '../../core/ports/registry-node.ts';
import type { ServiceSummary } from '../../core/registry/index.ts';
import type { MessageOf } from '../../shared/schema/messages.ts';
import type { PageMeta } from '../handlers/list-responses.ts';
import type { BeatInput } from '../validation/request-types.ts';
import { encoderOf } from './response-encoder.ts';
import { bytesTag, varintTag } from '../validation/wire-reader.ts';

type Writer = protobuf.Writer;

const start = (): Writer => protobuf.Writer.create();
/** grpc-js requires a Buffer, which is what the writer produces on Node.js. */
const finish = (writer: Writer): Buffer => writer.finish() as Buffer;

// As in proto3, the functions that write a scalar field omit its default value.

/**
 * Writes a 64-bit value (revision, index, Unix time). The API's 64-bit values are all safe
 * integers.
 */
function putLong(writer: Writer, field: number, value: number): void {
  if (value !== 0) writer.uint32(varintTag(field)).uint64(value);
}

function putNumber(writer: Writer, field: number, value: number): void {
  if (value !== 0) writer.uint32(varintTag(field)).uint32(value);
}

function putFlag(writer: Writer, field: number, value: boolean): void {
  if (value) writer.uint32(varintTag(field)).bool(true);
}

function putText(writer: Writer, field: number, value: string): void {
  if (value !== '') writer.uint32(bytesTag(field)).string(value);
}

function putMessage(writer: Writer, field: number, write: (message: Writer) => void): void {
  const message = writer.uint32(bytesTag(field)).fork();
  write(message);
  message.ldelim();
}

/** A Holder describes the registration that had an instance id before this request. */
const encodeHolder = encoderOf('Holder');

export function encodeRegisterResponse(response: MessageOf<'RegisterResponse'>): Buffer {
  const writer = start();
  putLong(writer, 1, response.revision);
  putLong(writer, 2, response.generation);
  putNumber(writer, 3, response.heartbeatIntervalMs);
  if (response.replaced) writer.uint32(bytesTag(4)).bytes(encodeHolder(response.replaced));
  return finish(writer);
}

/** Enum values of rollcall.v1.BeatFailure.Reason. */
const FAILURE_NUMBER = { unknown: 1, fenced: 2 } as const;

/** `beats` are the heartbeats in the request, which the failures refer to by position. */
export function encodeHeartbeatResponse(
  result: HeartbeatResult,
  beats: readonly BeatInput[],
): Buffer {
  const writer = start();
  putLong(writer, 1, result.revision);
  for (const { position, reason } of result.failures) {
    putMessage(writer, 2, (failure) => {
      putText(failure, 1, beats[position]?.namespace ?? '');
      putText(failure, 2, beats[position]?.instanceId ?? '');
      putNumber(failure, 3, FAILURE_NUMBER[reason]);
    });
  }
  putNumber(writer, 3, result.heartbeatIntervalMs);
  putLong(writer, 4, result.membershipIndex);
  return finish(writer);
}

/** Returns the encoded size of a varint in bytes. */
export function varintSize(value: number): number {
  let size = 1;
  for (let rest = value; rest >= 0x80; rest = Math.floor(rest / 0x80)) size += 1;
  return size;
}

/** Writes a varint below 2^32 at `at` and returns the next offset. */
export function putVarint(target: Buffer, at: number, value: number): number {
  let offset = at;
  let rest = value;
  while (rest >= 0x80) {
    target[offset++] = (rest & 0x7f) | 0x80;
    rest >>>= 7;
  }
  target[offset++] = rest;
  return offset;
}

/** Joins encoded messages into repeated field 2, which both list responses use. */
export function encodeItems(items: readonly Uint8Array[]): Buffer {
  let size = 0;
  for (const item of items) size += 1 + varintSize(item.length) + item.length;
  const block = Buffer.allocUnsafe(size);
  let at = 0;
  for (const item of items) {
    block[at] = bytesTag(2);
    at = putVarint(block, at + 1, item.length);
    block.set(item, at);
    at += item.length;
  }
  return block;
}

/** Encodes a page from pre-encoded items, with its gRPC length prefix. */
export function encodePage(items: Buffer, meta: PageMeta): Buffer {
  const head = start();
  putLong(head, 1, meta.revision);
  const tail = start();
  putNumber(tail, 3, meta.ageMs);
  putText(tail, 4, meta.nextPageToken);
  putFlag(tail, 5, meta.allUnhealthy);
  return frameParts([head.finish(), items, tail.finish()]);
}

/**
 * Drops trailing tags to stay within `maxBytes`; the other fields are always written. The total
 * size of a service's tags is unbounded, and one service must not make its namespace unlistable.
 */
export function encodeServiceSummary(summary: ServiceSummary, maxBytes: number): Uint8Array {
  const writer = start();
  putText(writer, 1, summary.namespace);
  putText(writer, 2, summary.serviceName);
  putNumber(writer, 3, summary.healthy);
  putNumber(writer, 4, summary.total);
  putLong(writer, 6, summary.revision);
  putText(writer, 7, summary.virtualAddress?.address ?? '');
  putNumber(writer, 8, summary.virtualAddress?.port ?? 0);
  for (const [name, port] of summary.virtualAddress?.ports ?? []) {
    putMessage(writer, 9, (entry) => {
      putText(entry, 1, name);
      putNumber(entry, 2, port);
    });
  }
  for (const tag of summary.tags) {
    const bytes = protobuf.util.utf8.length(tag);
    if (writer.len + 1 + varintSize(bytes) + bytes > maxBytes) break;
    writer.uint32(bytesTag(5)).string(tag);
  }
  return writer.finish();
}
