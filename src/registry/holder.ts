// Who has an id, in the few words in which somebody else is told: the service and the address.
import protobuf from 'protobufjs/minimal.js';
import type { Holder } from './command.ts';
import type { Change, InstanceRecord } from './types.ts';

const HOST = 4;
const PORT = 5;

/** Reads the beginning of the client's canonical bytes, where host and port are. */
export function holderOf(record: InstanceRecord): Holder {
  const { namespace, instanceId, serviceName, generation, encoded } = record;
  return { namespace, instanceId, serviceName, ...hostAndPort(encoded), generation };
}

/** `encoded` starts with a canonical body, whose fields are in the order of their numbers. */
function hostAndPort(encoded: Uint8Array): Pick<Holder, 'host' | 'port'> {
  const reader = protobuf.Reader.create(encoded);
  let host = '';
  let port = 0;
  while (reader.pos < reader.len) {
    const key = reader.uint32();
    if (key >>> 3 > PORT) break;
    if (key >>> 3 === HOST) host = reader.string();
    else if (key >>> 3 === PORT) port = reader.uint32();
    else reader.skipType(key & 7);
  }
  return { host, port };
}

/** Matches the ids that the SDK and the CLI generate, and UUIDs. Changing it needs a level. */
const GENERATED_ID = /[0-9a-f]{8}$/i;

/** Namespace, service, host and port of an instance with a generated id; '' for a fixed id. */
export function maintenanceAddress(
  { namespace, serviceName, instanceId }: Pick<Holder, 'namespace' | 'serviceName' | 'instanceId'>,
  encoded: Uint8Array,
): string {
  if (!GENERATED_ID.test(instanceId)) return '';
  const { host, port } = hostAndPort(encoded);
  return `${namespace}/${serviceName}/${host}/${port}`;
}

/** Whose places the changes of a registration took: of another service, or at another address. */
export function replacedBy(changes: readonly Change[]): readonly Holder[] {
  const replaced: Holder[] = [];
  for (const { before, after } of changes) {
    if (before === undefined || after === undefined) continue;
    const was = holderOf(before);
    const is = holderOf(after);
    const same = was.serviceName === is.serviceName && was.host === is.host && was.port === is.port;
    if (!same) replaced.push(was);
  }
  return replaced;
}
