// Builds the body of a copy from the canonical bytes of its original, without decoding metadata and
// tags. The result equals what encodeBody would write.
import protobuf from 'protobufjs/minimal.js';
import { copyId } from '../../../shared/model/copy-id.ts';
import { type Ports, portsOf } from '../instance/body-scan.ts';
import { ByteWriter } from '../instance/byte-writer.ts';
import { writeMap, writeNumber, writeNumberValue, writeText } from '../instance/protobuf-fields.ts';
import type { InstanceRecord } from '../instance/types.ts';
import type { PortMap } from '../model/definition.ts';

/** Field numbers in rollcall.v1.Instance. The checks and the TTL follow the named ports. */
const NAMESPACE = 1;
const SERVICE_NAME = 2;
const INSTANCE_ID = 3;
const HOST = 4;
const PORT = 5;
const PORTS = 13;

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
  const keep = (first: number, last: number): ByteWriter =>
    writer.raw(encoded.subarray(seek(first), seek(last + 1)));

  writeText(writer.begin(), NAMESPACE, original.namespace);
  writeText(writer, SERVICE_NAME, serviceName);
  writeText(writer, INSTANCE_ID, copyId(original.instanceId, serviceName));
  const [main] = ports;
  if (main === undefined) return keep(HOST, PORTS).view();
  const own = ports.every(({ targetPort }) => targetPort !== 0) ? NO_PORTS : portsOf(original);
  writeNumber(keep(HOST, HOST), PORT, targetOf(main, own) ?? 0);
  const named = new Map<string, number>();
  for (const port of ports) {
    const target = targetOf(port, own);
    if (port.name !== '' && target !== undefined) named.set(port.name, target);
  }
  writeMap(keep(PORT + 1, PORTS - 1), PORTS, named, writeNumberValue);
  return writer.view();
}

const targetOf = ({ targetPort, targetName }: PortMap, own: Ports): number | undefined =>
  targetName === '' ? targetPort || own.port : own.ports.get(targetName);
