// The state hash that nodes compare (guarantee G12): a sum over all replicated records, so it is
// order-independent and updates in constant time. The 64 bits are held as two 32-bit lanes, which
// V8 keeps as small integers.
import { assert } from '../../../shared/lib/assert.ts';
import type { RegistryMeta, StoredRecord } from '../instance/types.ts';

/** Two signed 32-bit halves of one 64-bit hash. */
export interface Hash64 {
  readonly a: number;
  readonly b: number;
}

const NO_BYTES = new Uint8Array(0);

function rotate(value: number, bits: number): number {
  return (value << bits) | (value >>> (32 - bits));
}

function mixA(state: number, word: number): number {
  const scrambled = Math.imul(rotate(Math.imul(word, 0xcc9e2d51), 15), 0x1b873593);
  return (Math.imul(rotate(state ^ scrambled, 13), 5) + 0xe6546b64) | 0;
}

function mixB(state: number, word: number): number {
  const scrambled = Math.imul(rotate(Math.imul(word, 0x239b961b), 17), 0xab0e9789);
  return (Math.imul(rotate(state ^ scrambled, 19), 5) + 0x561ccd1b) | 0;
}

/** Spreads every input bit over the whole lane. */
function avalanche(value: number): number {
  let mixed = Math.imul(value ^ (value >>> 16), 0x85ebca6b);
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35);
  return mixed ^ (mixed >>> 16);
}

/** Hashes one record. Not cryptographic: it detects divergence between nodes, not tampering. */
export function hashRecord(key: string, value: Uint8Array): Hash64 {
  let a = 0x5bd1e995 ^ key.length;
  let b = 0x27d4eb2f ^ value.length;
  for (let index = 0; index < key.length; index++) {
    const unit = key.charCodeAt(index);
    a = mixA(a, unit);
    b = mixB(b, unit);
  }
  const aligned = value.length & ~3;
  // For a short value, creating the view costs more than it saves.
  const isLong = aligned > 128;
  if (isLong) ({ a, b } = mixWords(a, b, new DataView(value.buffer, value.byteOffset, aligned)));
  for (let index = isLong ? aligned : 0; index < aligned; index += 4) {
    const word = wordAt(value, index);
    a = mixA(a, word);
    b = mixB(b, word);
  }
  if (aligned < value.length) {
    const word = tailWord(value, aligned);
    a = mixA(a, word);
    b = mixB(b, word);
  }
  a = (a ^ value.length) | 0;
  b = (b ^ key.length) | 0;
  // Both lanes read the same words, so cross-mix them before and after the avalanche.
  a = (a + b) | 0;
  b = (b + a) | 0;
  a = avalanche(a);
  b = avalanche(b);
  a = (a + b) | 0;
  b = (b + a) | 0;
  return { a, b };
}

/** `mixA` and `mixB` for each word. Written out, they are more than twice as fast. */
function mixWords(startA: number, startB: number, words: DataView): Hash64 {
  let a = startA | 0;
  let b = startB | 0;
  const { byteLength } = words;
  for (let index = 0; index < byteLength; index += 4) {
    const word = words.getInt32(index, true);
    const wordA = Math.imul(word, 0xcc9e2d51);
    const wordB = Math.imul(word, 0x239b961b);
    a ^= Math.imul((wordA << 15) | (wordA >>> 17), 0x1b873593);
    b ^= Math.imul((wordB << 17) | (wordB >>> 15), 0xab0e9789);
    a = (Math.imul((a << 13) | (a >>> 19), 5) + (0xe6546b64 | 0)) | 0;
    b = (Math.imul((b << 19) | (b >>> 13), 5) + 0x561ccd1b) | 0;
  }
  return { a, b };
}

const wordAt = (bytes: Uint8Array, at: number): number =>
  (bytes[at] ?? 0) |
  ((bytes[at + 1] ?? 0) << 8) |
  ((bytes[at + 2] ?? 0) << 16) |
  ((bytes[at + 3] ?? 0) << 24);

/**
 * The last one to three bytes, zero-padded. The length is also hashed, so padding cannot be
 * confused with content.
 */
function tailWord(bytes: Uint8Array, index: number): number {
  return (bytes[index] ?? 0) | ((bytes[index + 1] ?? 0) << 8) | ((bytes[index + 2] ?? 0) << 16);
}

/** Adds each lane modulo 2^32. */
export function addHash(left: Hash64, right: Hash64): Hash64 {
  return { a: (left.a + right.a) | 0, b: (left.b + right.b) | 0 };
}

/** 16 hex digits. */
export function hashText(hash: Hash64): string {
  return laneText(hash.a) + laneText(hash.b);
}

/** `toString(16)` is a runtime call, and every write with a request id has a fingerprint. */
const HEX = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, '0'));

function laneText(lane: number): string {
  return `${HEX[lane >>> 24]}${HEX[(lane >>> 16) & 255]}${HEX[(lane >>> 8) & 255]}${HEX[lane & 255]}`;
}

/** The replicated state other than the records. */
export type MetaWithoutHash = Omit<RegistryMeta, 'hash'>;

/** Combines the sum of the record hashes with the metadata. */
export function stateHash(
  sum: Hash64,
  { revision, registryTimeMs, level }: MetaWithoutHash,
): string {
  const metaKey = `m/${revision}/${registryTimeMs}${level === undefined ? '' : `/${level}`}`;
  return hashText(addHash(sum, hashRecord(metaKey, NO_BYTES)));
}

/** Recomputes RegistryMeta.hash from a stream of stored or snapshot records, in any order. */
export interface StateHasher {
  /** The record must not be a deletion. */
  add(record: StoredRecord): void;
  /** The hash of the records added so far. */
  hash(meta: MetaWithoutHash): string;
}

export function stateHasher(): StateHasher {
  let a = 0;
  let b = 0;
  return {
    add({ key, value }) {
      assert(value !== undefined, 'a snapshot or stored state must not contain deletions');
      const hash = hashRecord(key, value);
      a = (a + hash.a) | 0;
      b = (b + hash.b) | 0;
    },
    hash: (meta) => stateHash({ a, b }, meta),
  };
}
