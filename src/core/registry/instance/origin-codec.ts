// Canonical encoding of rollcall.v1.Origin, the last field of an instance's body.
import protobuf from 'protobufjs/minimal.js';
import type { InstanceRecord, Origin } from './types.ts';
import { scanBody } from './body-scan.ts';
import type { ByteWriter } from './byte-writer.ts';
import { LENGTH_DELIMITED, readFields, tag, writeText } from './protobuf-fields.ts';

/** Field number in rollcall.v1.Instance. */
export const ORIGIN = 26;
const AGENT = 2;

export function writeOrigin(writer: ByteWriter, origin: Origin): void {
  const content = writer.uint32(tag(ORIGIN, LENGTH_DELIMITED)).fork();
  writeText(content, 1, origin.source);
  writeText(content, AGENT, origin.agent);
  writeText(content, 3, origin.details);
  content.ldelim();
}

export function readOrigin(reader: protobuf.Reader): Origin {
  const origin = { source: '', agent: '', details: '' };
  readFields(reader, (field) => {
    if (field === 1) origin.source = reader.string();
    else if (field === AGENT) origin.agent = reader.string();
    else if (field === 3) origin.details = reader.string();
    else return false;
    return true;
  });
  return origin;
}

/** The agent that owns the instance; '' if there is none. */
export function agentOf(record: Pick<InstanceRecord, 'ttlMs' | 'encoded' | 'bodyLength'>): string {
  // Hot path: most instances have a TTL, and therefore no agent.
  if (record.ttlMs > 0) return '';
  let agent = '';
  scanBody(record, (field, start, end) => {
    if (field !== ORIGIN) return true;
    const reader = new protobuf.Reader(record.encoded).skip(start);
    while (reader.pos < end) {
      if (reader.uint32() >>> 3 === AGENT) agent = reader.string();
      else reader.skipType(LENGTH_DELIMITED);
    }
    return false;
  });
  return agent;
}
