// Constants and encoders for the DNS wire format (RFC 1035, section 4; RFC 2782; RFC 6891).

export const RR_TYPE = {
  a: 1,
  ns: 2,
  cname: 5,
  soa: 6,
  ptr: 12,
  hinfo: 13,
  aaaa: 28,
  srv: 33,
  opt: 41,
  ixfr: 251,
  axfr: 252,
  any: 255,
} as const;

export const RCODE = {
  noError: 0,
  formatError: 1,
  serverFailure: 2,
  nameError: 3,
  notImplemented: 4,
  refused: 5,
  /** An extended RCODE: the upper bits are in the OPT record. */
  badVersion: 16,
} as const;

export const MAX_SRV_WEIGHT = 0xffff;
export const CLASS_IN = 1;
export const HEADER_BYTES = 12;
/** The maximum name length, including length octets and the root label (RFC 1035, section 3.1). */
export const MAX_NAME_BYTES = 255;

/** A compression pointer (RFC 1035, section 4.1.4). It can address only the first 16 KiB. */
export const compressionPointer = (offset: number): number => 0xc000 | offset;
export const MAX_POINTER_OFFSET = 0x3fff;

/** Encodes labels as a latin1 string, without the root label, so that a suffix can be appended. */
export const wireLabels = (labels: readonly string[]): string =>
  labels.map((label) => String.fromCharCode(label.length) + label).join('');

export const labelBytes = (labels: readonly string[]): Buffer =>
  Buffer.from(wireLabels(labels), 'latin1');

/** Encodes TYPE, CLASS, TTL and RDLENGTH of a resource record. */
export function recordHeader(type: number, ttlSeconds: number, rdLength: number): Buffer {
  const head = Buffer.alloc(10);
  head.writeUInt16BE(type, 0);
  head.writeUInt16BE(CLASS_IN, 2);
  head.writeUInt32BE(ttlSeconds, 4);
  head.writeUInt16BE(rdLength, 8);
  return head;
}
