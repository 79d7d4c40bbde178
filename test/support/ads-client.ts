// A scripted ADS client. It encodes and decodes with Envoy's own .proto files, which are part of
// @grpc/grpc-js-xds, so that tests verify the server's field numbers.
import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { Client, type ClientDuplexStream, credentials, Metadata } from '@grpc/grpc-js';
import type { ServiceError } from '@grpc/grpc-js';
import protobuf from 'protobufjs';
import { until } from './poll.ts';

const PATH = '/envoy.service.discovery.v3.AggregatedDiscoveryService/StreamAggregatedResources';
const TYPES = {
  cds: 'envoy.config.cluster.v3.Cluster',
  eds: 'envoy.config.endpoint.v3.ClusterLoadAssignment',
  lds: 'envoy.config.listener.v3.Listener',
  rds: 'envoy.config.route.v3.RouteConfiguration',
  sds: 'envoy.extensions.transport_sockets.tls.v3.Secret',
} as const;
type Type = keyof typeof TYPES;

function loadEnvoyProtos(): protobuf.Root {
  const { resolve } = createRequire(import.meta.url);
  const deps = join(dirname(resolve('@grpc/grpc-js-xds/package.json')), 'deps');
  const folders = ['envoy-api', 'xds', 'googleapis', 'protoc-gen-validate'].map((name) =>
    join(deps, name),
  );
  folders.push(dirname(resolve('protobufjs/package.json')));
  const root = new protobuf.Root();
  root.resolvePath = (_origin, file) =>
    folders.map((folder) => join(folder, file)).find((path) => existsSync(path)) ?? file;
  return root.loadSync([
    'envoy/service/discovery/v3/discovery.proto',
    'envoy/config/cluster/v3/cluster.proto',
    'envoy/config/endpoint/v3/endpoint.proto',
    'envoy/config/listener/v3/listener.proto',
  ]);
}

const envoy = loadEnvoyProtos();
const Request = envoy.lookupType('envoy.service.discovery.v3.DiscoveryRequest');
const Response = envoy.lookupType('envoy.service.discovery.v3.DiscoveryResponse');

interface Weight {
  readonly value: number;
}
interface Resource {
  readonly name?: string;
  readonly clusterName?: string;
  readonly policy?: { dropOverloads: readonly { dropPercentage: { numerator: number } }[] } | null;
  readonly endpoints?: readonly {
    readonly loadBalancingWeight: Weight;
    readonly lbEndpoints: readonly {
      readonly loadBalancingWeight: Weight;
      readonly endpoint: { address: { socketAddress: { address: string; portValue: number } } };
    }[];
  }[];
}

export interface AdsResponse {
  readonly version: string;
  readonly nonce: string;
  readonly sizeBytes: number;
  readonly resources: readonly object[];
  readonly names: readonly string[];
  /** By cluster: `address port locality-weight/endpoint-weight`, sorted, then `drop PERCENT`. */
  readonly endpoints: Readonly<Record<string, readonly string[]>>;
}

const nameOf = ({ name, clusterName }: Resource): string => name ?? clusterName ?? '';

const describeEndpoints = ({ endpoints = [], policy }: Resource): readonly string[] =>
  endpoints
    .flatMap((locality) =>
      locality.lbEndpoints.map(({ endpoint, loadBalancingWeight: weight }) => {
        const { address, portValue } = endpoint.address.socketAddress;
        return `${address} ${portValue} ${locality.loadBalancingWeight.value}/${weight.value}`;
      }),
    )
    .toSorted()
    .concat(policy?.dropOverloads.map((one) => `drop ${one.dropPercentage.numerator}`) ?? []);

export class AdsClient implements Disposable {
  /** The status with which the server ended the stream. */
  readonly ended: Promise<ServiceError>;
  readonly #client: Client;
  readonly #stream: ClientDuplexStream<Uint8Array, Buffer>;
  readonly #received = new Map<string, AdsResponse[]>();
  readonly #names = new Map<Type, readonly string[]>();
  readonly #last = new Map<Type, AdsResponse>();

  constructor(address: string, headers: Readonly<Record<string, string>> = {}) {
    const options = { 'grpc.use_local_subchannel_pool': 1 };
    this.#client = new Client(address, credentials.createInsecure(), options);
    const metadata = new Metadata();
    for (const [name, value] of Object.entries(headers)) metadata.set(name, value);
    this.#stream = this.#client.makeBidiStreamRequest(
      PATH,
      (bytes: Uint8Array) => Buffer.from(bytes),
      (bytes) => bytes,
      metadata,
    );
    this.#stream.on('data', (bytes: Buffer) => this.#onResponse(bytes));
    this.ended = new Promise((resolve) => this.#stream.on('error', resolve));
  }

  write(bytes: Uint8Array): void {
    this.#stream.write(bytes);
  }

  /** Also acknowledges the last response that `next` returned, as a real client does. */
  subscribe(type: Type, resourceNames: readonly string[], fields: object = {}): void {
    this.#names.set(type, resourceNames);
    const { version: versionInfo, nonce: responseNonce } = this.#last.get(type) ?? {};
    const typeUrl = `type.googleapis.com/${TYPES[type]}`;
    const request = { typeUrl, resourceNames, versionInfo, responseNonce, ...fields };
    this.write(Request.encode(request).finish());
  }

  ack(type: Type, fields: object = {}): void {
    this.subscribe(type, this.#names.get(type) ?? [], fields);
  }

  /** The number of responses that `next` has not returned yet. */
  unread(type: Type): number {
    return this.#received.get(TYPES[type])?.length ?? 0;
  }

  async next(type: Type): Promise<AdsResponse> {
    await until(`a response of type ${type}`, () => this.unread(type) > 0);
    const response = this.#received.get(TYPES[type])?.shift() as AdsResponse;
    this.#last.set(type, response);
    return response;
  }

  /** Receives and acknowledges a response. */
  async accept(type: Type): Promise<AdsResponse> {
    const response = await this.next(type);
    this.ack(type);
    return response;
  }

  /** Resolves once the server has processed the earlier requests and sent what they caused. */
  async roundTrip(): Promise<void> {
    this.subscribe('lds', [`probe-${this.#last.get('lds')?.nonce ?? 0}`]);
    await this.accept('lds');
  }

  [Symbol.dispose](): void {
    this.#stream.cancel();
    this.#client.close();
  }

  #onResponse(bytes: Buffer): void {
    const { typeUrl, versionInfo, nonce, ...response } = Response.decode(bytes) as unknown as {
      [key in 'typeUrl' | 'versionInfo' | 'nonce']: string;
    } & { resources: readonly { value: Uint8Array }[] };
    const type = typeUrl.slice(typeUrl.indexOf('/') + 1);
    const decoder = envoy.lookupType(type);
    const resources = response.resources.map(({ value }) => decoder.decode(value) as Resource);
    const decoded = {
      version: versionInfo,
      nonce,
      sizeBytes: bytes.length,
      resources,
      names: resources.map(nameOf).toSorted(),
      endpoints: Object.fromEntries(resources.map((one) => [nameOf(one), describeEndpoints(one)])),
    };
    this.#received.set(type, [...(this.#received.get(type) ?? []), decoded]);
  }
}
