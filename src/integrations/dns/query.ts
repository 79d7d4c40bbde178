// Parses a DNS query from an untrusted client in one pass. Compression pointers are not followed.
import { MAX_LABEL_BYTES } from '../../shared/model/values/label.ts';
import { HEADER_BYTES, MAX_NAME_BYTES, RR_TYPE } from './wire.ts';

/** The client's OPT record (RFC 6891). */
export interface EdnsOptions {
  readonly version: number;
  /** The largest UDP response that the client accepts. */
  readonly payloadBytes: number;
  readonly dnssecOk: boolean;
}

export interface Question {
  /**
   * In wire format and lower case, so a dot or a NUL inside a label is not mistaken for a
   * separator.
   */
  readonly name: string;
  readonly type: number;
  readonly class: number;
  /** The end offset of the question section, which the response echoes. */
  readonly end: number;
}

export interface ParsedQuery {
  /** Undefined if the message is malformed or does not have exactly one question. */
  readonly question: Question | undefined;
  /** Also set for a malformed message, because the error response must then have an OPT record. */
  readonly edns: EdnsOptions | undefined;
}

const TYPE_AND_CLASS_BYTES = 4;
/** TYPE, CLASS, TTL and RDLENGTH. */
const RECORD_FIXED_BYTES = 10;

/** `message` must contain at least a header. */
export function parseQuery(message: Buffer): ParsedQuery {
  const questions = message.readUInt16BE(4);
  let end = HEADER_BYTES;
  for (let index = 0; index < questions; index++) {
    // The first name cannot be compressed: there is no earlier name to point to.
    const nameEnd = endOfName(message, end, index > 0);
    if (nameEnd === undefined || nameEnd + TYPE_AND_CLASS_BYTES > message.length) {
      return { question: undefined, edns: undefined };
    }
    end = nameEnd + TYPE_AND_CLASS_BYTES;
  }
  const { edns, isValid } = readRecords(message, end);
  if (questions !== 1 || !isValid) return { question: undefined, edns };
  const nameEnd = end - TYPE_AND_CLASS_BYTES;
  const question = {
    name: message.toString('latin1', HEADER_BYTES, nameEnd).toLowerCase(),
    type: message.readUInt16BE(nameEnd),
    class: message.readUInt16BE(nameEnd + 2),
    end,
  };
  return { question, edns };
}

/** Finds the OPT record after the question section, and skips all other records. */
function readRecords(
  message: Buffer,
  start: number,
): { readonly edns: EdnsOptions | undefined; readonly isValid: boolean } {
  const firstAdditional = message.readUInt16BE(6) + message.readUInt16BE(8);
  const records = firstAdditional + message.readUInt16BE(10);
  let edns: EdnsOptions | undefined;
  let offset = start;
  for (let index = 0; index < records; index++) {
    const nameEnd = endOfName(message, offset, true);
    if (nameEnd === undefined || nameEnd + RECORD_FIXED_BYTES > message.length) {
      return { edns, isValid: false };
    }
    if (message.readUInt16BE(nameEnd) === RR_TYPE.opt) {
      const isValid = index >= firstAdditional && nameEnd === offset + 1 && edns === undefined;
      edns = {
        payloadBytes: message.readUInt16BE(nameEnd + 2),
        version: message[nameEnd + 5] ?? 0,
        dnssecOk: ((message[nameEnd + 6] ?? 0) & 0x80) !== 0,
      };
      if (!isValid) return { edns, isValid };
    }
    offset = nameEnd + RECORD_FIXED_BYTES + message.readUInt16BE(nameEnd + 8);
  }
  return { edns, isValid: offset <= message.length };
}

function endOfName(message: Buffer, start: number, allowPointer: boolean): number | undefined {
  let offset = start;
  for (;;) {
    const length = message[offset];
    if (length === undefined) return undefined;
    if (length >= 0xc0 && allowPointer) return offset + 2;
    offset += 1 + length;
    if (length > MAX_LABEL_BYTES || offset - start > MAX_NAME_BYTES) return undefined;
    if (length === 0) return offset;
  }
}
