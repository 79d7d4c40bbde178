// Fast path for a typical rollcall.v1.Instance. Its wire bytes are nearly the stored bytes, so they
// are validated and copied in place, in a fifth of the time needed to decode, validate and
// re-encode them. Unusual or invalid input falls back to request-decoder.ts and normal validation.
// Without this path, batches register a fifth fewer instances per second (`bench bulk`).
import { DEFAULT_NAMESPACE } from '../../shared/model/values/label.ts';
import type { RegisterItem } from '../../core/registry/index.ts';
import { allocateTransient } from '../../core/registry/instance/record-memory.ts';
import { hostProblem } from '../../shared/model/values/host.ts';
import type { ApiLimits } from '../listener/limits.ts';
import { defaultTtlMs, defaultWeight } from '../../shared/model/instance/defaults.ts';
import { MAX_PORT } from '../../shared/model/values/text.ts';
import { INSTANCE_FIELD as FIELD } from '../../shared/model/instance/instance-fields.ts';
import {
  compareTexts,
  copy,
  FALLBACK,
  endOfText,
  fieldSize,
  numberAt,
  ID_CHAR,
  LABEL_CHAR,
  skipNumber,
  skipText,
  writeNumber,
} from './field-scan.ts';
import { bytesTag, type Reader } from '../validation/wire-reader.ts';

const MAX_TAGS = 16;

const HYPHEN = 0x2d;
const DOT = 0x2e;
const ZERO = 0x30;

const DEFAULT_NAMESPACE_FIELD = Buffer.from([
  bytesTag(FIELD.namespace),
  DEFAULT_NAMESPACE.length,
  ...Buffer.from(DEFAULT_NAMESPACE),
]);

/** Start offset of each field. An absent field has zero length. */
interface FieldOffsets {
  readonly from: number;
  readonly serviceName: number;
  readonly instanceId: number;
  readonly host: number;
  readonly port: number;
  readonly metadata: number;
  readonly tags: number;
  readonly weight: number;
  readonly ttl: number;
  readonly end: number;
}

/**
 * Returns the validated instance at the reader's position. Returns undefined, without advancing, if
 * it needs the general decoder.
 */
export function readInstanceFast(
  reader: Reader,
  end: number,
  limits: ApiLimits,
): RegisterItem | undefined {
  const item = scanInstance(reader.buf as Buffer, reader.pos, end, limits);
  if (item !== undefined) reader.pos = end;
  return item;
}

function scanInstance(
  source: Buffer,
  from: number,
  end: number,
  limits: ApiLimits,
): RegisterItem | undefined {
  const serviceName = skipLabel(source, from, end, FIELD.namespace, limits.labelBytes);
  const instanceId = skipLabel(source, serviceName, end, FIELD.service_name, limits.labelBytes);
  const host = skipText(
    source,
    instanceId,
    end,
    FIELD.instance_id,
    limits.instanceIdBytes,
    ID_CHAR,
  );
  const port = skipText(source, host, end, FIELD.host, limits.hostBytes);
  const metadata = skipNumber(source, port, end, FIELD.port, 1, MAX_PORT);
  if (instanceId === serviceName || host === instanceId || port === host || metadata === port) {
    return undefined;
  }
  const tags = skipPairs(source, metadata, end, limits);
  const version = skipTags(source, tags, end, limits);
  const region = skipText(source, version, end, FIELD.version, limits.versionBytes);
  const zone = skipText(source, region, end, FIELD.region, limits.regionBytes);
  const weight = skipText(source, zone, end, FIELD.zone, limits.zoneBytes);
  const ttl = skipNumber(source, weight, end, FIELD.weight, 1, limits.weight);
  if (skipNumber(source, ttl, end, FIELD.ttl_ms, limits.ttlMinMs, limits.ttlMaxMs) !== end)
    return undefined;
  const offsets = { from, serviceName, instanceId, host, port, metadata, tags, weight, ttl, end };
  return itemAt(source, offsets, limits);
}

function itemAt(
  source: Buffer,
  offsets: FieldOffsets,
  limits: ApiLimits,
): RegisterItem | undefined {
  const { from, serviceName, instanceId, host, port, ttl, end } = offsets;
  if (isDots(source, instanceId, host) || !isHost(source, host, port)) return undefined;
  const body = bodyOf(source, offsets, limits);
  if (body === undefined || body.length > limits.recordBytes) return undefined;
  if (hasTokenPrefix(source, from, end)) return undefined;
  return {
    namespace: from === serviceName ? DEFAULT_NAMESPACE : textAt(source, from, serviceName),
    serviceName: nameAt(source, serviceName, instanceId),
    instanceId: textAt(source, instanceId, host),
    lifecycle: 'serving',
    ttlMs: ttl === end ? defaultTtlMs(limits) : numberAt(source, ttl + 1),
    body,
  };
}

const TOKEN_PREFIX = Buffer.from('rct_').readInt32BE();

/** A match falls back to normal validation, which decides whether it is an access token. */
function hasTokenPrefix(source: Buffer, from: number, end: number): boolean {
  let lastFour = 0;
  for (let at = from; at < end; at++) {
    lastFour = (lastFour << 8) | (source[at] ?? 0);
    if (lastFour === TOKEN_PREFIX) return true;
  }
  return false;
}

const textAt = (source: Buffer, from: number, end: number): string =>
  source.toString('latin1', from + 2, end);

/** Cached because consecutive instances usually belong to the same service. */
let lastName = '';

function nameAt(source: Buffer, from: number, end: number): string {
  const start = from + 2;
  let at = lastName.length === end - start ? start : end + 1;
  while (at < end && source[at] === lastName.charCodeAt(at - start)) at += 1;
  if (at !== end) lastName = textAt(source, from, end);
  return lastName;
}

/** "." and ".." consist of valid characters but are not valid ids. */
const isDots = (source: Buffer, from: number, end: number): boolean =>
  source[end - 1] === DOT && source[from + 2] === DOT && end - from <= 4;

const isHost = (source: Buffer, from: number, end: number): boolean =>
  isIPv4(source, from + 2, end) || hostProblem(textAt(source, from, end)) === undefined;

/** Four decimal octets without leading zeros. */
function isIPv4(source: Buffer, from: number, end: number): boolean {
  let parts = 1;
  let digits = 0;
  let value = 0;
  for (let at = from; at < end; at++) {
    const byte = source[at] ?? 0;
    if (byte === DOT) {
      if (digits === 0) return false;
      parts += 1;
      digits = 0;
      value = 0;
      continue;
    }
    const digit = byte - ZERO;
    if (digit < 0 || digit > 9 || (digits > 0 && value === 0)) return false;
    digits += 1;
    value = value * 10 + digit;
    if (value > 255) return false;
  }
  return parts === 4 && digits > 0;
}

function skipLabel(source: Buffer, from: number, end: number, field: number, max: number): number {
  const to = skipText(source, from, end, field, max, LABEL_CHAR);
  if (to <= from) return to;
  return source[from + 2] === HYPHEN || source[to - 1] === HYPHEN ? FALLBACK : to;
}

/**
 * Unsorted offsets of the current instance's metadata pairs and tags. They can be shared because
 * decoding is not reentrant.
 */
const pairs: number[] = [];
const tagOffsets: number[] = [];

/** Skips metadata entries that have a key followed by a value. */
function skipPairs(source: Buffer, from: number, end: number, limits: ApiLimits): number {
  pairs.length = 0;
  let at = from;
  while (at >= 0 && at < end && source[at] === bytesTag(FIELD.metadata)) {
    const key = at + 2;
    const value =
      source[key] === bytesTag(1) ? endOfText(source, key + 1, limits.metadataKeyBytes) : FALLBACK;
    const isPair = value > key + 2 && source[value] === bytesTag(2);
    const next = isPair ? endOfText(source, value + 1, limits.metadataValueBytes) : FALLBACK;
    if (next - key !== source[at + 1]) return FALLBACK;
    pairs.push(at);
    at = next;
  }
  return pairs.length > limits.metadataPairs ? FALLBACK : at;
}

/** Skips the tags, which must be distinct. */
function skipTags(source: Buffer, from: number, end: number, limits: ApiLimits): number {
  tagOffsets.length = 0;
  let at = from;
  while (at >= 0 && at < end && source[at] === bytesTag(FIELD.tags)) {
    const next = skipText(source, at, end, FIELD.tags, limits.tagBytes);
    for (const other of tagOffsets) {
      if (compareTexts(source, other + 1, at + 1) === 0) return FALLBACK;
    }
    tagOffsets.push(at);
    at = next;
  }
  return tagOffsets.length > Math.min(limits.tags, MAX_TAGS) ? FALLBACK : at;
}

/** Sorts the pairs by key. Returns false on a duplicate key. */
function sortPairs(source: Buffer): boolean {
  for (let at = 1; at < pairs.length; at++) {
    const pair = pairs[at] ?? 0;
    let slot = at;
    for (; slot > 0; slot--) {
      const previous = pairs[slot - 1] ?? 0;
      const order = compareTexts(source, previous + 3, pair + 3);
      if (order === 0) return false;
      if (order < 0) break;
      pairs[slot] = previous;
    }
    pairs[slot] = pair;
  }
  return true;
}

/**
 * Returns the canonical encoding: the received bytes with metadata sorted and defaults filled in.
 */
function bodyOf(source: Buffer, offsets: FieldOffsets, limits: ApiLimits): Uint8Array | undefined {
  const { from, serviceName, metadata, tags, weight, ttl, end } = offsets;
  if (!sortPairs(source)) return undefined;
  const namespaceField = from === serviceName ? DEFAULT_NAMESPACE_FIELD : EMPTY_BUFFER;
  const addedWeight = weight === ttl ? defaultWeight(limits) : 0;
  const addedTtlMs = ttl === end ? defaultTtlMs(limits) : 0;
  const addedBytes = namespaceField.length + fieldSize(addedWeight) + fieldSize(addedTtlMs);
  const body = allocateTransient(end - from + addedBytes);
  let at = copy(namespaceField, 0, namespaceField.length, body, 0);
  at = copy(source, from, metadata, body, at);
  for (const pair of pairs) at = copy(source, pair, pair + 2 + (source[pair + 1] ?? 0), body, at);
  at = copy(source, tags, ttl, body, at);
  at = writeNumber(body, at, FIELD.weight, addedWeight);
  at = copy(source, ttl, end, body, at);
  writeNumber(body, at, FIELD.ttl_ms, addedTtlMs);
  return body;
}

const EMPTY_BUFFER = Buffer.alloc(0);
