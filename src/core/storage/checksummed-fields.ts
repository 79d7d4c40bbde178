// Small human-readable values with a checksum. The envelope is the same in every version, so a
// value from a later version can be distinguished from a corrupt one.
import { crc32 } from 'node:zlib';

/** Returns the CRC-32 of the fields as JSON, in eight hex digits. */
export const checksumOf = (fields: object): string =>
  crc32(JSON.stringify(fields)).toString(16).padStart(8, '0');

/** Encodes a JSON array with its checksum as the last item. */
export const encodeWithCrc = (fields: readonly unknown[]): Uint8Array =>
  Buffer.from(JSON.stringify([...fields, checksumOf(fields)]));

/** Returns the fields without the checksum, or undefined if they are corrupt. */
export function decodeWithCrc(bytes: Uint8Array): readonly unknown[] | undefined {
  let parsed: unknown;
  try {
    parsed = JSON.parse(Buffer.from(bytes).toString('utf8'));
  } catch {
    return undefined;
  }
  if (!Array.isArray(parsed)) return undefined;
  const fields: readonly unknown[] = parsed.slice(0, -1);
  return Buffer.compare(encodeWithCrc(fields), bytes) === 0 ? fields : undefined;
}
