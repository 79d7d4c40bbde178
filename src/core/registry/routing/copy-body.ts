// Builds the body of a copy from the canonical bytes of its original, without decoding metadata and
// tags. The result equals what encodeBody would write.
import protobuf from 'protobufjs/minimal.js';
import { copyId } from '../../../shared/model/routing/copy-id.ts';
import {
  INSTANCE_FIELD as FIELD,
  INSTANCE_FIELDS,
} from '../../../shared/model/instance/instance-fields.ts';
import { type Ports, portsOf } from '../instance/body-scan.ts';
import { ByteWriter } from '../instance/byte-writer.ts';
import { writeMap, writeNumber, writeNumberValue, writeText } from '../instance/protobuf-fields.ts';
import type { InstanceRecord } from '../instance/types.ts';
import type { PortMap } from '../model/definition.ts';

/** A range of field numbers, with both ends included. */
interface Range {
  readonly first: number;
  last: number;
}

/** The copied fields from `from` up to but excluding `to`, as ranges, which are fewer to write. */
function copiedRanges(from: number, to = Number.POSITIVE_INFINITY): readonly Range[] {
  const ranges: Range[] = [];
  for (const { number, isCopied } of INSTANCE_FIELDS.toSorted((a, b) => a.number - b.number)) {
    if (number < from || number >= to || isCopied === false) continue;
    const previous = ranges.at(-1);
    // A state field is never in a body, so it does not end a range.
    if (previous?.last === number - 1) previous.last = number;
    else if (isCopied === true) ranges.push({ first: number, last: number });
  }
  return ranges;
}

const AFTER_ID = copiedRanges(FIELD.instance_id + 1);
const BEFORE_PORT = copiedRanges(FIELD.instance_id + 1, FIELD.port);
const BETWEEN_PORTS = copiedRanges(FIELD.port + 1, FIELD.ports);
const AFTER_PORTS = copiedRanges(FIELD.ports + 1);

const writer = new ByteWriter();
const NO_PORTS: Ports = { port: 0, ports: new Map() };

/** Returns a view that the next call overwrites. Without `ports`, the original's are kept. */
export function copyBody(
  original: InstanceRecord,
  serviceName: string,
  ports: readonly PortMap[],
): Uint8Array {
  const { encoded, bodyLength } = original;
  const reader = new protobuf.Reader(encoded);
  /** Skips to the first field with at least this number, and returns its offset. */
  const seek = (field: number): number => {
    while (reader.pos < bodyLength) {
      const start = reader.pos;
      const key = reader.uint32();
      if (key >>> 3 >= field) {
        reader.pos = start;
        break;
      }
      reader.skipType(key & 7);
    }
    return reader.pos;
  };
  const keep = (ranges: readonly Range[]): ByteWriter => {
    for (const { first, last } of ranges) writer.raw(encoded.subarray(seek(first), seek(last + 1)));
    return writer;
  };

  writeText(writer.begin(), FIELD.namespace, original.namespace);
  writeText(writer, FIELD.service_name, serviceName);
  writeText(writer, FIELD.instance_id, copyId(original.instanceId, serviceName));
  const [main] = ports;
  if (main === undefined) return keep(AFTER_ID).view();
  const own = ports.every(({ targetPort }) => targetPort !== 0) ? NO_PORTS : portsOf(original);
  writeNumber(keep(BEFORE_PORT), FIELD.port, targetOf(main, own) ?? 0);
  const named = new Map<string, number>();
  for (const port of ports) {
    const target = targetOf(port, own);
    if (port.name !== '' && target !== undefined) named.set(port.name, target);
  }
  writeMap(keep(BETWEEN_PORTS), FIELD.ports, named, writeNumberValue);
  return keep(AFTER_PORTS).view();
}

const targetOf = ({ targetPort, targetName }: PortMap, own: Ports): number | undefined =>
  targetName === '' ? targetPort || own.port : own.ports.get(targetName);
