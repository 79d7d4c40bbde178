// Encodes the resource records that follow the question section. The records are built once and
// reused until the service changes, and without a split only up to the maximum message size.
import { portOf } from '../../shared/model/routing/endpoint.ts';
import type { Endpoint } from './endpoint.ts';
import { SplitSample, type SrvData } from './split-sample.ts';
import { CLASS_IN, MAX_POINTER_OFFSET, HEADER_BYTES, compressionPointer, RR_TYPE } from './wire.ts';

export interface Section {
  readonly bytes: Buffer;
  /** Where each record ends in `bytes`. */
  readonly ends: readonly number[];
}

export interface Answer {
  readonly records: Section;
  /** Address records of the targets, for the additional section. */
  readonly additional: Section;
  /** Set if the records may be rotated for load balancing. No name may point into them. */
  readonly rotates?: true;
  /** Under a traffic split, the sum of the weights up to and including each record. */
  readonly weightSums?: readonly number[];
  /** Host names in place of `records`. A response has a CNAME record for one of them. */
  readonly targets?: readonly string[];
  /** Under a traffic split, builds the answer to send instead if `records` does not fit. */
  readonly sample?: (capacityBytes: number, rotationOffset: number) => Answer;
}

/** Its multiples spread evenly, so neighbouring offsets get different records. */
const GOLDEN_RATIO = (Math.sqrt(5) - 1) / 2;

/** Maps neighbouring offsets to distant positions between 0 and `size`. */
export const spread = (offset: number, size: number): number =>
  ((offset * GOLDEN_RATIO) % 1) * size;

/** The index of the record to send first, which is the only one that many programs use. */
export function firstRecord(answer: Answer, offset: number): number {
  const { rotates, weightSums } = answer;
  if (weightSums === undefined) return rotates ? offset % (answer.records.ends.length || 1) : 0;
  const position = spread(offset, weightSums.at(-1) ?? 0);
  let low = 0;
  for (let high = weightSums.length - 1; low < high;) {
    const middle = (low + high) >>> 1;
    if ((weightSums[middle] ?? 0) > position) high = middle;
    else low = middle + 1;
  }
  return low;
}

export const TTL_SECONDS = 5;
export const MAX_MESSAGE_BYTES = 65_535;
/** TYPE, CLASS, TTL and RDLENGTH. */
const FIXED_BYTES = 10;
/** Priority, weight and port. */
const FIXED_SRV_BYTES = 6;
const MAX_RECORD_BYTES = 600;

/** A scratch buffer that is reused for every answer. `finish` returns a copy of its content. */
export class SectionWriter {
  #bytes = Buffer.allocUnsafe(MAX_MESSAGE_BYTES + MAX_RECORD_BYTES);
  #ends: number[] = [];
  length = 0;

  /**
   * True once the section is larger than a message. The excess record lets ReplyWriter see that the
   * answer is incomplete.
   */
  get full(): boolean {
    return this.length > MAX_MESSAGE_BYTES;
  }

  /** Starts a record. `owner`: a name in wire format, or the offset of one in the message. */
  begin(owner: string | number, type: number, rdLength: number, ttlSeconds = TTL_SECONDS): this {
    if (this.length + MAX_RECORD_BYTES > this.#bytes.length) {
      this.#bytes = Buffer.concat([this.#bytes], 2 * this.#bytes.length);
    }
    if (typeof owner === 'number') this.uint16(compressionPointer(owner));
    else this.text(owner);
    this.#ends.push(this.length + FIXED_BYTES + rdLength);
    return this.uint16(type).uint16(CLASS_IN).uint16(0).uint16(ttlSeconds).uint16(rdLength);
  }

  add(owner: string | number, type: number, data: string, ttlSeconds = TTL_SECONDS): this {
    return this.begin(owner, type, data.length, ttlSeconds).text(data);
  }

  addSrv({ target, port, weight }: SrvData, priority = 0, ttlSeconds = TTL_SECONDS): this {
    this.begin(QNAME, RR_TYPE.srv, FIXED_SRV_BYTES + target.length, ttlSeconds);
    return this.uint16(priority).uint16(weight).uint16(port).text(target);
  }

  uint16(value: number): this {
    this.#bytes[this.length++] = value >>> 8;
    this.#bytes[this.length++] = value;
    return this;
  }

  text(latin1: string): this {
    for (let index = 0; index < latin1.length; index++) {
      this.#bytes[this.length++] = latin1.charCodeAt(index);
    }
    return this;
  }

  finish(): Section {
    const section = { bytes: Buffer.from(this.#bytes.subarray(0, this.length)), ends: this.#ends };
    this.#ends = [];
    this.length = 0;
    return section;
  }
}

const records = new SectionWriter();
const additional = new SectionWriter();
const finish = (): Answer => ({ records: records.finish(), additional: additional.finish() });

/** The offset of QNAME. Pointing to it preserves the letter case of the query. */
const QNAME = HEADER_BYTES;
export const NO_RECORDS: Answer = finish();

export const typeOf = (address: string): number =>
  address.length === 4 ? RR_TYPE.a : RR_TYPE.aaaa;

export const hasSplit = (endpoints: readonly Partial<Endpoint>[]): boolean =>
  endpoints.some(({ subset }) => subset !== undefined);

/**
 * A or AAAA records, or both for ANY, each address once. Under a split none is left out, because
 * a response may start at any of them.
 */
export function addressRecords(
  type: number,
  endpoints: readonly (Pick<Endpoint, 'address'> & Partial<Endpoint>)[],
  ttlSeconds = TTL_SECONDS,
): Answer {
  const isSplit = hasSplit(endpoints);
  const weights = new Map<string, number>();
  for (const { address: main, otherAddress = '', weight = 0 } of endpoints) {
    if (records.full && !isSplit) break;
    const address = typeOf(main) === type || type === RR_TYPE.any ? main : otherAddress;
    if (address === '') continue;
    if (!weights.has(address)) records.add(QNAME, typeOf(address), address, ttlSeconds);
    weights.set(address, (weights.get(address) ?? 0) + weight);
  }
  if (!isSplit) return { ...finish(), rotates: true };
  let sum = 0;
  return {
    ...finish(),
    rotates: true,
    weightSums: Array.from(weights.values(), (one) => (sum += one)),
  };
}

/** A PTR, CNAME or NS record, with the address of its target unless that is ''. */
export function nameRecord(
  type: number,
  target: string,
  address = '',
  ttlSeconds = TTL_SECONDS,
): Answer {
  records.add(QNAME, type, target, ttlSeconds);
  if (address !== '') additional.add(target, typeOf(address), address, ttlSeconds);
  return finish();
}

/** The minimal answer to ANY (RFC 8482). */
export const ANY_RECORDS: Answer = {
  records: records.add(QNAME, RR_TYPE.hinfo, '\x07RFC8482\x00').finish(),
  additional: NO_RECORDS.additional,
};

/**
 * Builds SRV records. `start` is the offset of the answer section. An undefined `portName` selects
 * the main port. Endpoints without that port are skipped.
 */
export function srvRecords(
  start: number,
  endpoints: readonly Endpoint[],
  portName: string | undefined,
): Answer {
  /**
   * The (weight, port) pairs already written for each host name, to skip duplicate records. An
   * instance with an IP address has a unique target, so it needs no entry.
   */
  const seen = new Map<string, Set<number>>();
  for (const endpoint of endpoints) {
    if (records.full) break;
    const { target, address, weight } = endpoint;
    const port = portOf(endpoint, portName);
    if (port === undefined) continue;
    if (address === '') {
      const known = seen.get(target) ?? new Set();
      if (known.has((weight << 16) | port)) continue;
      seen.set(target, known.add((weight << 16) | port));
    }
    records.addSrv({ target, port, weight });
    const offset = start + records.length - target.length;
    if (address === '' || records.length + additional.length > MAX_MESSAGE_BYTES) continue;
    additional.add(offset > MAX_POINTER_OFFSET ? target : offset, typeOf(address), address);
  }
  if (!hasSplit(endpoints)) return finish();
  let split: SplitSample | undefined;
  const sample = (capacityBytes: number): Answer => {
    split ??= new SplitSample(
      endpoints.filter((one) => portOf(one, portName) !== undefined),
      (one) => ({ ...one, port: portOf(one, portName) ?? 0 }),
    );
    for (const data of split.take(capacityBytes, 0)) records.addSrv(data);
    return finish();
  };
  return { ...finish(), sample };
}
