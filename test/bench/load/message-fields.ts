// Reads individual protobuf fields without a full decode. The generator uses this to validate
// responses and watch events cheaply, and at the same cost for every system.
import protobuf from 'protobufjs/minimal.js';

/** Counts the occurrences of a field. */
export function countField(message: Uint8Array, field: number): number {
  const reader = protobuf.Reader.create(message);
  let count = 0;
  while (reader.pos < reader.len) {
    const tag = reader.uint32();
    if (tag >>> 3 === field) count++;
    reader.skipType(tag & 7);
  }
  return count;
}

/** Returns the strings at a path of nested field numbers. */
export function textsAt(message: Uint8Array, path: readonly number[]): readonly string[] {
  const found: string[] = [];
  const reader = protobuf.Reader.create(message);
  const visit = (end: number, depth: number): void => {
    while (reader.pos < end) {
      const tag = reader.uint32();
      if (tag >>> 3 !== path[depth]) reader.skipType(tag & 7);
      else if (depth === path.length - 1) found.push(reader.string());
      else visit(reader.uint32() + reader.pos, depth + 1);
    }
  };
  visit(reader.len, 0);
  return found;
}

/** Returns a top-level number below 2^32, or 0 if it is absent. */
export function varintAt(message: Uint8Array, field: number): number {
  const reader = protobuf.Reader.create(message);
  while (reader.pos < reader.len) {
    const tag = reader.uint32();
    if (tag >>> 3 === field) return reader.uint32();
    reader.skipType(tag & 7);
  }
  return 0;
}
