// Encodes xDS resources and responses. Concatenated protobuf messages decode as one, so resources
// and endpoints are encoded once and joined for each response.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import protobuf from 'protobufjs';
import { protoDirectory } from '../../shared/schema/protos.ts';
import { bytesTag, varintTag } from '../../api/validation/wire-reader.ts';
import { type ResourceType, TYPE_URLS } from './resource-types.ts';

const RESOURCES_TAG = bytesTag(2);
const ANY_URL_TAG = bytesTag(1);
const ANY_VALUE_TAG = bytesTag(2);

let root: protobuf.Root | undefined;

/** Reads the schema on first use. Throws if the file cannot be read. */
export function loadSchema(): protobuf.Root {
  const path = 'rollcall/xds/resources.proto';
  return (root ??= protobuf.parse(readFileSync(join(protoDirectory(), path), 'utf8'), {
    keepCase: true,
  }).root);
}

const types = new Map<string, protobuf.Type>();

export function encode(name: string, message: object): Buffer {
  const type = types.getOrInsertComputed(name, () =>
    loadSchema().lookupType(`.rollcall.xds.${name}`),
  );
  return type.encode(message).finish() as Buffer;
}

/** An element of `DiscoveryResponse.resources`, in parts. */
export type Resource = readonly Uint8Array[];

export const sizeOf = (parts: Resource): number =>
  parts.reduce((sum, { length }) => sum + length, 0);

/** Wraps the parts of a message in an Any without copying them. */
export function resourceOf(type: ResourceType, ...parts: Resource): Resource {
  const size = sizeOf(parts);
  const any = protobuf.Writer.create().uint32(ANY_URL_TAG).string(TYPE_URLS[type]);
  const head = any.uint32(ANY_VALUE_TAG).uint32(size).finish();
  const field = protobuf.Writer.create()
    .uint32(RESOURCES_TAG)
    .uint32(head.length + size);
  return [field.finish(), head, ...parts];
}

/** The last resource built from these endpoints. Most streams use the same name for a service. */
const assignments = new WeakMap<Uint8Array, { clusterName: string; resource: Resource }>();

/** `endpoints` is a concatenation of results of `encodeEndpoint`. */
export function assignmentResource(clusterName: string, endpoints: Uint8Array): Resource {
  const last = assignments.get(endpoints);
  if (last?.clusterName === clusterName) return last.resource;
  const resource = resourceOf(
    'eds',
    encode('ClusterLoadAssignment', { cluster_name: clusterName }),
    endpoints,
  );
  assignments.set(endpoints, { clusterName, resource });
  return resource;
}

/** The parts of an endpoint that do not depend on its weight, as Latin-1. */
export interface EncodedAddress {
  readonly locality: string;
  readonly endpoint: string;
}

const varint = (value: number): string =>
  value < 128
    ? String.fromCodePoint(value)
    : String.fromCodePoint((value & 127) | 128) + varint(value >>> 7);
const nested = (field: number, value: string): string =>
  varint(bytesTag(field)) + varint(value.length) + value;

const firstField = (type: string, message: object): string =>
  nested(1, encode(`ClusterLoadAssignment.${type}`, message).toString('latin1'));

export function encodeAddress(address: string, port: number, hostname?: string): EncodedAddress {
  return {
    locality: firstField('Locality', { sub_zone: `${address}:${port}` }),
    endpoint: firstField('Endpoint', {
      address: { socket_address: { address, port_value: port } },
      hostname,
    }),
  };
}

/**
 * Each endpoint is a locality of its own, because gRPC honours only locality weights and Envoy only
 * endpoint weights. With a zone preference one change can alter all weights, so this joins strings:
 * `endpoints 2 {locality 1, lb_endpoints 2 {endpoint 1, weight 4}, weight 3, priority 5}`.
 */
export function encodeEndpoint(
  { locality, endpoint }: EncodedAddress,
  weight: number,
  priority = 0,
): string {
  const value = varint(varintTag(1)) + varint(weight);
  const last = priority === 0 ? '' : varint(varintTag(5)) + varint(priority);
  return nested(2, locality + nested(2, endpoint + nested(4, value)) + nested(3, value) + last);
}

/**
 * What a client is sent for a service without endpoints. grpc-java acknowledges an empty list but
 * keeps calling its old endpoints, so it gets a policy that drops every call. It ignores that too
 * unless there is an endpoint, so the list has one with port 0, on which nothing can listen.
 */
export function encodeNoEndpoints(userAgent: string): Buffer {
  if (userAgent !== 'gRPC Java') return Buffer.alloc(0);
  const drops = [{ category: 'no healthy instance', drop_percentage: { numerator: 100 } }];
  const policy = encode('ClusterLoadAssignment', { policy: { drop_overloads: drops } });
  return Buffer.concat([
    Buffer.from(encodeEndpoint(encodeAddress('127.0.0.1', 0), 1), 'latin1'),
    policy,
  ]);
}

export const encodeResponse = (
  type: ResourceType,
  { versionInfo, nonce }: { readonly versionInfo: string; readonly nonce: string },
  resources: Resource,
): Resource => [
  encode('DiscoveryResponse', { version_info: versionInfo, type_url: TYPE_URLS[type], nonce }),
  ...resources,
];
