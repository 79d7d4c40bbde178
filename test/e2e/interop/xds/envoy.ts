// Runs Envoy with the generated configuration. A second configuration adds the admin interface and,
// for wildcard CDS, the listener that the user has to supply.
import assert from 'node:assert/strict';
import { messageOf } from '../../../../src/shared/lib/errors.ts';
import { freePorts } from '../../../support/free-ports.ts';
import { SpawnedProgram } from '../../../support/spawned-program.ts';
import { eventually } from '../eventually.ts';
import { CALL_TIMEOUT_MS, GrpcCaller } from './grpc-caller.ts';
import type { XdsClient } from './xds-client.ts';

export const WILDCARD_ENVOY = 'envoy-cds';

const TYPES = 'type.googleapis.com/envoy.extensions.filters';
const loopback = (port: number): object => ({
  socket_address: { address: '127.0.0.1', port_value: port },
});

/** Routes each request to the cluster in its `x-cluster` header, without retries. */
function wildcardListener(port: number): object {
  const route = { cluster_header: 'x-cluster' };
  const host = { name: 'all', domains: ['*'], routes: [{ match: { prefix: '' }, route }] };
  const router = { '@type': `${TYPES}.http.router.v3.Router` };
  const manager = {
    '@type': `${TYPES}.network.http_connection_manager.v3.HttpConnectionManager`,
    stat_prefix: 'all',
    http2_protocol_options: { max_concurrent_streams: 2048 },
    route_config: { validate_clusters: false, virtual_hosts: [host] },
    http_filters: [{ name: 'router', typed_config: router }],
  };
  const filters = [{ name: 'manager', typed_config: manager }];
  return { address: loopback(port), filter_chains: [{ filters }] };
}

const headersOf = (target: string): Readonly<Record<string, string>> => ({
  'x-cluster': target.includes('.') ? target : `${target}.default`,
});

async function httpCall(port: number, headers: Readonly<Record<string, string>>): Promise<string> {
  try {
    const signal = AbortSignal.timeout(CALL_TIMEOUT_MS);
    const response = await fetch(`http://127.0.0.1:${port}/`, { headers, signal });
    const body = await response.text();
    return response.ok ? body : `error ${response.status} ${body}`;
  } catch (error) {
    return `error: ${messageOf(error)}`;
  }
}

export class Envoy {
  /** One for gRPC and one for HTTP/1.1. */
  readonly clients: readonly XdsClient[];
  readonly portOf: (target: string) => number;
  readonly #name: string;
  readonly #program: SpawnedProgram;
  readonly #adminPort: number;
  readonly #grpc = new GrpcCaller();

  private constructor(
    name: string,
    program: SpawnedProgram,
    adminPort: number,
    portOf: (target: string) => number,
  ) {
    this.#name = name;
    this.portOf = portOf;
    this.#program = program;
    this.#adminPort = adminPort;
    const grpc = (target: string) =>
      this.#grpc.call(`127.0.0.1:${portOf(target)}`, headersOf(target));
    const http = (target: string) => httpCall(portOf(target), headersOf(target));
    this.clients = [
      { name: `${name}-grpc`, program, call: grpc },
      { name: `${name}-http`, program, call: http },
    ];
  }

  /** Has a `--route` for each target, or uses wildcard CDS if `targets` is undefined. */
  static async start(
    command: readonly string[],
    targets: readonly string[] | undefined,
    bootstrap: (name: string, flags: readonly string[]) => Promise<string>,
  ): Promise<Envoy> {
    const name = targets === undefined ? WILDCARD_ENVOY : 'envoy-route';
    const [adminPort = 0, ...ports] = await freePorts(1 + (targets?.length ?? 1));
    const portOf = (target: string): number => ports[targets?.indexOf(target) ?? 0] ?? 0;
    const routes = (targets ?? []).flatMap((target) => ['--route', `${portOf(target)}=${target}`]);
    const addition = {
      admin: { address: loopback(adminPort) },
      static_resources: { listeners: targets ? [] : [wildcardListener(portOf(''))] },
    };
    const program = new SpawnedProgram([
      ...command,
      ...'--disable-hot-restart --concurrency 2 --log-level warn --config-path'.split(' '),
      await bootstrap(name, ['--envoy', ...routes]),
      '--config-yaml',
      JSON.stringify(addition),
    ]);
    return new Envoy(name, program, adminPort, portOf);
  }

  /** Envoy goes live without its resources after a timeout, which only a hidden service may cause. */
  async untilLive(hasHiddenRoute: boolean): Promise<void> {
    await eventually(this.#name, () => this.#admin('ready'), 'LIVE', this.#program);
    if (!hasHiddenRoute) await this.assertZero('init_fetch_timeout');
  }

  /** Asserts that the clusters have this counter, and that it is 0 for all of them. */
  async assertZero(counter: string): Promise<void> {
    const lines = (await this.#admin(`stats?filter=\\.${counter}$`)).split('\n');
    const others = lines.filter((line) => !line.endsWith(': 0'));
    assert.deepEqual(others, [], `${this.#name}: ${counter}: ${others.join(', ')}`);
  }

  close(): void {
    this.#grpc.close();
  }

  async #admin(path: string): Promise<string> {
    return (await (await fetch(`http://127.0.0.1:${this.#adminPort}/${path}`)).text()).trim();
  }
}
