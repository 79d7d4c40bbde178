// Encodes xDS resources and responses. Concatenated protobuf messages decode as one, so resources
// and endpoints are encoded once and joined for each response.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import protobuf from 'protobufjs';
import { protoDirectory } from '../../schema/protos.ts';
import { bytesTag } from '../grpc/wire-reader.ts';
import { type ResourceType, TYPE_PREFIX, TYPE_URLS } from './resource-types.ts';

const MANAGER = 'extensions.filters.network.http_connection_manager.v3.HttpConnectionManager';
const ROUTER = 'extensions.filters.http.router.v3.Router';
const PROTOCOL_OPTIONS = 'extensions.upstreams.http.v3.HttpProtocolOptions';
const EDS = 3;
const API_V3 = 2;
const RESOURCES_TAG = bytesTag(2);
const ANY_URL_TAG = bytesTag(1);
const ANY_VALUE_TAG = bytesTag(2);

let root: protobuf.Root | undefined;

/** Reads the schema on first use. Throws if the file cannot be read. */
export function loadSchema(): protobuf.Root {
  const path = 'rollcall/xds/resources.proto';
  return (root ??= protobuf.parse(readFileSync(join(protoDirectory(), path), 'utf8')).root);
}

const types = new Map<string, protobuf.Type>();

function encode(name: string, message: object): Buffer {
  const type = types.get(name) ?? loadSchema().lookupType(`.rollcall.xds.${name}`);
  types.set(name, type);
  return type.encode(message).finish() as Buffer;
}

/** An element of `DiscoveryResponse.resources`, in parts. */
export type Resource = readonly Uint8Array[];

export const sizeOf = (parts: Resource): number =>
  parts.reduce((sum, { length }) => sum + length, 0);

/** Wraps the parts of a message in an Any without copying them. */
function resourceOf(type: ResourceType, ...parts: Resource): Resource {
  const size = sizeOf(parts);
  const any = protobuf.Writer.create().uint32(ANY_URL_TAG).string(TYPE_URLS[type]);
  const head = any.uint32(ANY_VALUE_TAG).uint32(size).finish();
  const field = protobuf.Writer.create()
    .uint32(RESOURCES_TAG)
    .uint32(head.length + size);
  return [field.finish(), head, ...parts];
}

/** A listener that routes every call to the cluster of the same name. */
export function listenerResource(name: string): Resource {
  const routes = [{ match: { prefix: '' }, route: { cluster: name } }];
  const value = encode('HttpConnectionManager', {
    routeConfig: { name, virtualHosts: [{ name, domains: ['*'], routes }] },
    httpFilters: [{ name: 'router', typedConfig: { typeUrl: TYPE_PREFIX + ROUTER } }],
  });
  const apiListener = { apiListener: { typeUrl: TYPE_PREFIX + MANAGER, value } };
  return resourceOf('lds', encode('Listener', { name, apiListener }));
}

let clusterFields: Buffer | undefined;

/** Envoy uses the downstream request's protocol upstream, so that gRPC stays HTTP/2. */
function encodeClusterFields(): Buffer {
  const value = encode('HttpProtocolOptions', {
    useDownstreamProtocolConfig: { httpProtocolOptions: {}, http2ProtocolOptions: {} },
  });
  return encode('Cluster', {
    type: EDS,
    edsClusterConfig: { edsConfig: { ads: {}, resourceApiVersion: API_V3 } },
    typedExtensionProtocolOptions: {
      [`envoy.${PROTOCOL_OPTIONS}`]: { typeUrl: TYPE_PREFIX + PROTOCOL_OPTIONS, value },
    },
  });
}

export const clusterResource = (name: string): Resource =>
  resourceOf('cds', encode('Cluster', { name }), (clusterFields ??= encodeClusterFields()));

/** The last resource built from these endpoints. Most streams use the same name for a service. */
const assignments = new WeakMap<Uint8Array, { clusterName: string; resource: Resource }>();

/** `endpoints` is a concatenation of results of `encodeEndpoint`. */
export function assignmentResource(clusterName: string, endpoints: Uint8Array): Resource {
  const last = assignments.get(endpoints);
  if (last?.clusterName === clusterName) return last.resource;
  const resource = resourceOf('eds', encode('ClusterLoadAssignment', { clusterName }), endpoints);
  assignments.set(endpoints, { clusterName, resource });
  return resource;
}

/**
 * Each endpoint is a locality of its own, because gRPC honours only locality weights and Envoy only
 * endpoint weights.
 */
export function encodeEndpoint(address: string, portValue: number, weight: number): Buffer {
  const loadBalancingWeight = { value: weight };
  const endpoint = { address: { socketAddress: { address, portValue } } };
  const locality = { subZone: `${address}:${portValue}` };
  return encode('ClusterLoadAssignment', {
    endpoints: [
      { locality, loadBalancingWeight, lbEndpoints: [{ endpoint, loadBalancingWeight }] },
    ],
  });
}

/**
 * What a client is sent for a service without endpoints. grpc-java acknowledges an empty list but
 * keeps calling its old endpoints, so it gets a policy that drops every call. It ignores that too
 * unless there is an endpoint, so the list has one with port 0, on which nothing can listen.
 */
export function encodeNoEndpoints(userAgent: string): Buffer {
  if (userAgent !== 'gRPC Java') return Buffer.alloc(0);
  const dropOverloads = [{ category: 'no healthy instance', dropPercentage: { numerator: 100 } }];
  const policy = encode('ClusterLoadAssignment', { policy: { dropOverloads } });
  return Buffer.concat([encodeEndpoint('127.0.0.1', 0, 1), policy]);
}

export const encodeResponse = (
  type: ResourceType,
  { versionInfo, nonce }: { readonly versionInfo: string; readonly nonce: string },
  resources: Resource,
): Resource => [
  encode('DiscoveryResponse', { versionInfo, typeUrl: TYPE_URLS[type], nonce }),
  ...resources,
];
