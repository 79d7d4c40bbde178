// Assembles a response from the echoed question section, the records and the SOA record.
import type { EdnsOptions, ParsedQuery, Question } from './query.ts';
import {
  type Answer,
  firstRecord,
  spread,
  MAX_MESSAGE_BYTES,
  NO_RECORDS,
  type Section,
  SectionWriter,
} from './records.ts';
import {
  RCODE,
  HEADER_BYTES,
  labelBytes,
  compressionPointer,
  recordHeader,
  RR_TYPE,
} from './wire.ts';
import type { Zone } from './zone.ts';

/** The EDNS payload size that avoids fragmentation. */
export const EDNS_UDP_BYTES = 1232;
/** The UDP size limit without EDNS (RFC 1035, section 4.2.1). */
const PLAIN_UDP_BYTES = 512;
const OPT_RECORD_BYTES = 11;
/** Headroom in a TCP response that omits records, for data that a forwarding resolver adds. */
const FORWARDING_BYTES = 512;

const FLAG_QR = 0x80;
const FLAG_AA = 0x04;
const FLAG_TC = 0x02;
const OPCODE_AND_RD = 0x79;
const FLAG_CD = 0x10;

/** The negative caching TTL (RFC 2308). */
const NEGATIVE_TTL_SECONDS = 1;
const REFRESH_SECONDS = 60;
const RETRY_SECONDS = 10;
const EXPIRE_SECONDS = 86_400;

export interface Reply {
  readonly code: number;
  readonly answer: Answer;
  /** The section that carries the SOA record, which sets the TTL of a negative answer. */
  readonly soa: 'none' | 'authority' | 'answer';
  /** For a name under in-addr.arpa, the length in bytes of the suffix that names its zone. */
  readonly zoneBytes?: number;
  /** A chain of CNAME targets that precedes the records, which then belong to the last one. */
  readonly aliases?: readonly string[];
}

export interface ReplyOptions {
  readonly transport: 'udp' | 'tcp';
  /** The SOA serial, which increases when the zone changes. */
  readonly serial: number;
  /** Selects the first record in this response. */
  readonly rotationOffset: number;
  /** Like `rotationOffset`, but the same for every query of a client. */
  readonly clientOffset: number;
}

interface Response {
  readonly bytes: Buffer;
  /** True if some records of the answer section did not fit. */
  readonly isPartial: boolean;
}

/** How the responses of a zone differ. */
interface ZonePolicy {
  readonly negativeTtlSeconds: number;
  /** Whether a TCP response that omits records has TC set. */
  readonly truncatesTcp: boolean;
  /** The largest UDP response, for a client that accepts as much. */
  readonly maxUdpBytes: number;
}

const NATIVE_POLICY: ZonePolicy = {
  negativeTtlSeconds: NEGATIVE_TTL_SECONDS,
  truncatesTcp: false,
  maxUdpBytes: EDNS_UDP_BYTES,
};

const POINTER_BYTES = 2;
const SOA_TIMES_BYTES = 20;
/** The offset of RDATA in a record whose owner is a pointer. RDLENGTH precedes it. */
const RDATA_OFFSET = 12;
const NO_ALIASES: readonly string[] = [];
const aliasWriter = new SectionWriter();

export class ReplyWriter {
  readonly #zoneBytes: number;
  /**
   * A template of the SOA record. `#writeSoa` fills in the serial and two compression pointers: the
   * owner name and the end of RNAME.
   */
  readonly #soa: Buffer;
  /** Offset in `#soa` of the zone name, which is the suffix of MNAME. */
  readonly #zoneOffset: number;
  readonly #policy: ZonePolicy;

  constructor(zone: Zone, policy = NATIVE_POLICY) {
    const { negativeTtlSeconds } = policy;
    this.#policy = policy;
    this.#zoneBytes = zone.name.length;
    const pointer = Buffer.alloc(POINTER_BYTES);
    const server = Buffer.from(zone.serverName, 'latin1');
    const times = Buffer.alloc(SOA_TIMES_BYTES);
    [0, REFRESH_SECONDS, RETRY_SECONDS, EXPIRE_SECONDS, negativeTtlSeconds].forEach(
      (value, index) => times.writeUInt32BE(value, 4 * index),
    );
    const data = Buffer.concat([server, labelBytes(['hostmaster']), pointer, times]);
    const head = recordHeader(RR_TYPE.soa, negativeTtlSeconds, data.length);
    this.#soa = Buffer.concat([pointer, head, data]);
    this.#zoneOffset = pointer.length + head.length + server.length - this.#zoneBytes;
  }

  write(
    message: Buffer,
    question: Question,
    edns: EdnsOptions | undefined,
    reply: Reply,
    { transport, serial, rotationOffset, clientOffset }: ReplyOptions,
  ): Response {
    const { end } = question;
    const { aliases = NO_ALIASES } = reply;
    const chain = aliasRecords(aliases, end);
    const { code, answer: complete, soa, zoneBytes = this.#zoneBytes } = reply;
    const optBytes = edns === undefined ? 0 : OPT_RECORD_BYTES;
    const soaBytes = soa === 'none' ? 0 : this.#soa.length;
    const limit = transport === 'udp' ? udpLimit(edns, this.#policy) : MAX_MESSAGE_BYTES;
    const capacity = limit - end - optBytes - soaBytes - chain.length;
    if (chain.length > 0 && capacity < 0)
      return { bytes: truncatedReply(message, { question, edns }), isPartial: true };
    const isPartial = complete.records.bytes.length > capacity;
    const usable = transport === 'tcp' ? capacity - FORWARDING_BYTES : capacity;
    // Load balancers such as HAProxy, which use EDNS, ignore TC and remove the omitted instances.
    const isSteady = isPartial && question.type === RR_TYPE.srv && edns !== undefined;
    // Together, a few of them then cover the service, and a change moves each one's part by little.
    const offset = isSteady
      ? Math.floor(spread(clientOffset, complete.records.ends.length))
      : rotationOffset;
    const answer = isPartial && complete.sample ? complete.sample(usable, offset) : complete;
    const first = firstRecord(answer, offset);
    const records = countFitting(answer.records, isPartial ? usable : capacity, first);
    const recordBytes = lengthOf(answer.records, records, first);
    const additional = isPartial ? 0 : countFitting(answer.additional, usable - recordBytes);
    const additionalBytes = lengthOf(answer.additional, additional);
    // TC means "retry over TCP". Omitted additional records do not set it (RFC 2181, section 9).
    const isTruncated = isPartial && (transport === 'udp' || this.#policy.truncatesTcp);

    const bytes = Buffer.allocUnsafe(
      end + chain.length + recordBytes + soaBytes + additionalBytes + optBytes,
    );
    message.copy(bytes, 0, 0, end);
    writeHeader(bytes, message, code, FLAG_AA | (isTruncated ? FLAG_TC : 0));
    bytes.writeUInt16BE(aliases.length + records + (soa === 'answer' ? 1 : 0), 6);
    bytes.writeUInt16BE(soa === 'authority' ? 1 : 0, 8);
    bytes.writeUInt16BE(additional + (edns === undefined ? 0 : 1), 10);
    const start = end + chain.length;
    let at = start + copyRecords(answer.records, recordBytes, first, bytes, start);
    if (chain.length > 0) {
      chain.copy(bytes, end);
      setOwners(bytes.subarray(start, at), start - (aliases.at(-1)?.length ?? 0));
    }
    // The owner is a pointer to the zone's name, which is a suffix of QNAME.
    if (soa !== 'none') at += this.#writeSoa(bytes, at, end - 4 - zoneBytes, serial);
    at += answer.additional.bytes.copy(bytes, at, 0, additionalBytes);
    if (edns !== undefined) writeOptRecord(bytes, at, edns, code);
    return { bytes, isPartial };
  }

  #writeSoa(reply: Buffer, at: number, ownerOffset: number, serial: number): number {
    const timesAt = at + this.#soa.copy(reply, at) - SOA_TIMES_BYTES;
    reply.writeUInt16BE(compressionPointer(ownerOffset), at);
    reply.writeUInt16BE(compressionPointer(at + this.#zoneOffset), timesAt - POINTER_BYTES);
    reply.writeUInt32BE(serial, timesAt);
    return this.#soa.length;
  }
}

/** CNAME records with TTL 0, for the offset `start`. Each owner points to the previous target. */
function aliasRecords(aliases: readonly string[], start: number): Buffer {
  if (aliases.length === 0) return NO_RECORDS.records.bytes;
  let owner = HEADER_BYTES;
  for (const target of aliases) {
    owner = start + aliasWriter.add(owner, RR_TYPE.cname, target, 0).length - target.length;
  }
  return aliasWriter.finish().bytes;
}

function setOwners(records: Buffer, ownerOffset: number): void {
  for (let at = 0; at < records.length;) {
    records.writeUInt16BE(compressionPointer(ownerOffset), at);
    at += RDATA_OFFSET + records.readUInt16BE(at + RDATA_OFFSET - 2);
  }
}

/** Copies the records. Starts at the record with the index `first` and wraps around. */
function copyRecords(
  { bytes, ends }: Section,
  length: number,
  first: number,
  target: Buffer,
  at: number,
): number {
  const start = ends[first - 1] ?? 0;
  const copied = bytes.copy(target, at, start, Math.min(start + length, bytes.length));
  if (copied < length) bytes.copy(target, at + copied, 0, length - copied);
  return length;
}

/** Builds a response that only echoes the question, with an OPT record if the query had one. */
export function emptyReply(message: Buffer, code: number, { question, edns }: ParsedQuery): Buffer {
  const end = question?.end ?? HEADER_BYTES;
  const reply = Buffer.allocUnsafe(end + (edns === undefined ? 0 : OPT_RECORD_BYTES));
  message.copy(reply, 0, 0, end);
  writeHeader(reply, message, code, 0);
  reply.writeUInt16BE(question === undefined ? 0 : 1, 4);
  reply.writeUInt32BE(0, 6);
  reply.writeUInt16BE(edns === undefined ? 0 : 1, 10);
  if (edns !== undefined) writeOptRecord(reply, end, edns, code);
  return reply;
}

/** An empty response with TC, after which the client retries over TCP. */
export function truncatedReply(message: Buffer, query: ParsedQuery): Buffer {
  const reply = emptyReply(message, RCODE.noError, query);
  reply[2] = (reply[2] ?? 0) | FLAG_AA | FLAG_TC;
  return reply;
}

function udpLimit(edns: EdnsOptions | undefined, { maxUdpBytes }: ZonePolicy): number {
  if (edns === undefined) return PLAIN_UDP_BYTES;
  return Math.min(Math.max(edns.payloadBytes, PLAIN_UDP_BYTES), maxUdpBytes);
}

/** Returns how many records fit in `capacity` bytes, starting at the index `first`. */
function countFitting(section: Section, capacity: number, first = 0): number {
  const { bytes, ends } = section;
  if (bytes.length <= capacity) return ends.length;
  let count = 0;
  while (count < ends.length && lengthOf(section, count + 1, first) <= capacity) count++;
  return count;
}

/** The length of `count` records, starting at the index `first` and wrapping around. */
function lengthOf({ bytes, ends }: Section, count: number, first = 0): number {
  if (count === 0) return 0;
  const last = first + count - 1;
  const end =
    last < ends.length ? (ends[last] ?? 0) : bytes.length + (ends[last - ends.length] ?? 0);
  return end - (ends[first - 1] ?? 0);
}

function writeHeader(reply: Buffer, message: Buffer, code: number, flags: number): void {
  reply[2] = FLAG_QR | ((message[2] ?? 0) & OPCODE_AND_RD) | flags;
  reply[3] = ((message[3] ?? 0) & FLAG_CD) | (code & 0x0f);
}

function writeOptRecord(reply: Buffer, at: number, edns: EdnsOptions, code: number): void {
  reply[at] = 0;
  reply.writeUInt16BE(RR_TYPE.opt, at + 1);
  reply.writeUInt16BE(EDNS_UDP_BYTES, at + 3);
  reply[at + 5] = code >>> 4;
  reply[at + 6] = 0;
  reply.writeUInt16BE(edns.dnssecOk ? 0x8000 : 0, at + 7);
  reply.writeUInt16BE(0, at + 9);
}
