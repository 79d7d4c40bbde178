// Releases up to 0.3.0 stored lone surrogates in instances. The state hash covers those bytes, so
// they stay as they are, and are repaired when they are read.
import protobuf from 'protobufjs/minimal.js';
import { indexOfSurrogate, replaceSurrogates } from '../../../shared/text/surrogates.ts';
import { INSTANCE_FIELD as FIELD } from '../../../shared/model/instance/instance-fields.ts';
import { LENGTH_DELIMITED } from './protobuf-fields.ts';

/** The nested messages of a message, by field number. */
interface Nested {
  readonly [field: number]: Nested;
}

/** A check has its target, and that of an HTTP check has headers. */
const CHECK: Nested = { 2: { 4: {} }, 3: {}, 4: {}, 9: {} };
const INSTANCE: Nested = {
  [FIELD.metadata]: {},
  [FIELD.ports]: {},
  [FIELD.checks]: CHECK,
  [FIELD.origin]: {},
};

/** Returns the encoded instance with U+FFFD for each lone surrogate. Never modifies its input. */
export function withValidText(encoded: Uint8Array): Uint8Array {
  if (indexOfSurrogate(encoded) < 0) return encoded;
  const copy = new Uint8Array(encoded);
  repair(copy, INSTANCE);
  return copy;
}

/** Follows the structure, because a varint can look like a surrogate. */
function repair(message: Uint8Array, nested: Nested): void {
  const reader = new protobuf.Reader(message);
  while (reader.pos < reader.len) {
    const key = reader.uint32();
    const inner = nested[key >>> 3];
    if ((key & 7) !== LENGTH_DELIMITED) reader.skipType(key & 7);
    else if (inner === undefined) replaceSurrogates(reader.bytes());
    else repair(reader.bytes(), inner);
  }
}
