// Helpers for canonical protobuf encoding: empty and zero fields are omitted, and maps are sorted
// by key.
import type protobuf from 'protobufjs/minimal.js';
import { compareBytewise } from './byte-order.ts';
import type { ByteWriter } from './byte-writer.ts';

type Reader = protobuf.Reader;

export const VARINT = 0;
export const LENGTH_DELIMITED = 2;

export function tag(field: number, wireType: number): number {
  return (field << 3) | wireType;
}

export function writeText(writer: ByteWriter, field: number, value: string): void {
  if (value !== '') writer.uint32(tag(field, LENGTH_DELIMITED)).string(value);
}

export function writeNumber(writer: ByteWriter, field: number, value: number): void {
  if (value !== 0) writer.uint32(tag(field, VARINT)).uint32(value);
}

/** Sorts keys bytewise. Always writes both key and value, even if empty. */
export function writeMap<V>(
  writer: ByteWriter,
  field: number,
  map: ReadonlyMap<string, V>,
  writeValue: (entry: ByteWriter, value: V) => void,
): void {
  if (map.size === 0) return;
  const entries = [...map];
  if (map.size > 1) entries.sort(([left], [right]) => compareBytewise(left, right));
  for (const [key, value] of entries) {
    const entry = writer.uint32(tag(field, LENGTH_DELIMITED)).fork();
    writeValue(entry.uint32(tag(1, LENGTH_DELIMITED)).string(key), value);
    entry.ldelim();
  }
}

/** Writes the value of a map entry. */
export function writeTextValue(entry: ByteWriter, value: string): void {
  entry.uint32(tag(2, LENGTH_DELIMITED)).string(value);
}

export function writeNumberValue(entry: ByteWriter, value: number): void {
  entry.uint32(tag(2, VARINT)).uint32(value);
}

export function readMapEntry<V>(
  map: Map<string, V>,
  reader: Reader,
  absent: V,
  readValue: () => V,
): void {
  const end = reader.uint32() + reader.pos;
  let key = '';
  let value = absent;
  while (reader.pos < end) {
    const entryKey = reader.uint32();
    if (entryKey >>> 3 === 1) key = reader.string();
    else if (entryKey >>> 3 === 2) value = readValue();
    else reader.skipType(entryKey & 7);
  }
  map.set(key, value);
}

/** Reads a length-delimited message. `read` returns whether it consumed the field. */
export function readFields(reader: Reader, read: (field: number) => boolean): void {
  const end = reader.uint32() + reader.pos;
  while (reader.pos < end) {
    const key = reader.uint32();
    if (!read(key >>> 3)) reader.skipType(key & 7);
  }
}
