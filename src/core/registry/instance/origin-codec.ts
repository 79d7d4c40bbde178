// Canonical encoding of rollcall.v1.Origin, a field of an instance's body.
import protobuf from 'protobufjs/minimal.js';
import {
  INSTANCE_FIELD as FIELD,
  ORIGIN_FIELD,
} from '../../../shared/model/instance/instance-fields.ts';
import type { InstanceRecord, Origin } from './types.ts';
import { scanBody } from './body-scan.ts';
import type { ByteWriter } from './byte-writer.ts';
import { LENGTH_DELIMITED, readFields, tag, writeText } from './protobuf-fields.ts';

export function writeOrigin(writer: ByteWriter, origin: Origin): void {
  const content = writer.uint32(tag(FIELD.origin, LENGTH_DELIMITED)).fork();
  writeText(content, ORIGIN_FIELD.source, origin.source);
  writeText(content, ORIGIN_FIELD.agent, origin.agent);
  writeText(content, ORIGIN_FIELD.details, origin.details);
  content.ldelim();
}

export function readOrigin(reader: protobuf.Reader): Origin {
  const origin = { source: '', agent: '', details: '' };
  readFields(reader, (field) => {
    if (field === ORIGIN_FIELD.source) origin.source = reader.string();
    else if (field === ORIGIN_FIELD.agent) origin.agent = reader.string();
    else if (field === ORIGIN_FIELD.details) origin.details = reader.string();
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
    if (field !== FIELD.origin) return true;
    const reader = new protobuf.Reader(record.encoded).skip(start);
    while (reader.pos < end) {
      if (reader.uint32() >>> 3 === ORIGIN_FIELD.agent) agent = reader.string();
      else reader.skipType(LENGTH_DELIMITED);
    }
    return false;
  });
  return agent;
}
