// A three-node cluster whose nodes have the same client port on different loopback addresses, so
// that one host name can resolve to all of them.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { GrpcStackName } from '../../../../src/api/grpc/server.ts';
import { defined } from '../../../../src/shared/lib/assert.ts';
import type { Instance } from '../../../../src/shared/schema/gen/rollcall/v1/Instance.ts';
import { setClientCertFor } from '../../../support/client-credentials.ts';
import { cliCommand } from '../../../support/deployment/deployment.ts';
import { freeAddress, freePorts } from '../../../support/free-ports.ts';
import { callNode } from '../../../support/grpc-client.ts';
import { untilLeader } from '../../../support/leader.ts';
import { ProcessNode, serverCommand } from '../../../support/process-cluster.ts';
import { TIMEOUT_MS } from '../eventually.ts';

export const NODE_HOSTS = ['127.0.0.11', '127.0.0.12', '127.0.0.13'] as const;
/** Resolves to NODE_HOSTS in the suite's own mount namespace. */
export const CLUSTER_NAME = 'rollcall.test';

export class Cluster implements AsyncDisposable {
  readonly directory = mkdtempSync(join(tmpdir(), 'rollcall-xds-'));
  readonly nodes: ProcessNode[] = [];
  readonly port: number;
  /** The variables of every CLI command. */
  readonly environment: NodeJS.ProcessEnv = {};
  readonly #httpAddresses = new Map<ProcessNode, string>();

  private constructor(port: number) {
    this.port = port;
  }

  static async start(grpcServer: GrpcStackName, { tls = false } = {}): Promise<Cluster> {
    const cluster = new Cluster(defined((await freePorts(1))[0], 'a port'));
    try {
      await cluster.#start(grpcServer, tls);
    } catch (error) {
      await cluster[Symbol.asyncDispose]();
      throw error;
    }
    return cluster;
  }

  get endpoints(): readonly string[] {
    return NODE_HOSTS.map((host) => `${host}:${this.port}`);
  }

  /** Runs a command of Rollcall's CLI in `directory`, and returns its standard output. */
  async rollcall(args: string, ...more: readonly string[]): Promise<string> {
    const [file = '', ...rest] = cliCommand(args, ...more);
    const env = { ...process.env, ...this.environment };
    const options = { env, cwd: this.directory, timeout: TIMEOUT_MS };
    return (await promisify(execFile)(file, rest, options)).stdout;
  }

  /** Registers an instance that outlasts the test. */
  async register(service: string, id: string, fields: Instance): Promise<void> {
    const instance = { service_name: service, instance_id: id, ttl_ms: 3_600_000, ...fields };
    await callNode(defined(this.endpoints[0], 'a node'), TIMEOUT_MS, 'register', { instance });
  }

  httpAddressOf(node: ProcessNode): string {
    return defined(this.#httpAddresses.get(node), 'it is a node of this cluster');
  }

  /** The sum of a metric's series on one node. Needs a cluster without TLS and access control. */
  async metric(node: ProcessNode, name: string): Promise<number> {
    const text = await (await fetch(`http://${this.httpAddressOf(node)}/metrics`)).text();
    const series = [...text.matchAll(new RegExp(`^rollcall_${name}(?:\\{.*\\})? (.+)$`, 'gm'))];
    assert.ok(series.length > 0, `${node.id} has no metric ${name}`);
    return series.reduce((sum, [, value]) => sum + Number(value), 0);
  }

  /** The lines of all nodes' logs with this event, also from before a restart. */
  logged(event: string): readonly string[] {
    const lines = this.nodes.flatMap(({ logFile }) => readFileSync(logFile, 'utf8').split('\n'));
    return lines.filter((line) => line.includes(event));
  }

  async assertNoNacks(): Promise<void> {
    assert.deepEqual(this.logged('xds_nack'), []);
    for (const node of this.nodes) assert.equal(await this.metric(node, 'xds_nacks_total'), 0);
  }

  async untilReady(): Promise<void> {
    await untilLeader(
      () => this.nodes,
      TIMEOUT_MS,
      () => this.logged('{').slice(-20).join('\n'),
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.kill()));
    rmSync(this.directory, { recursive: true, force: true });
  }

  async #start(grpcServer: GrpcStackName, tls: boolean): Promise<void> {
    const peers = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
    const members = peers.map((peer, at) => `n${at + 1}=${peer}`).join();
    if (tls) await this.#issueCertificates();
    for (const [at, clientAddress] of this.endpoints.entries()) {
      const id = `n${at + 1}`;
      const dataDir = join(this.directory, id);
      const addresses = { id, clientAddress, peerAddress: peers[at] ?? '', dataDir };
      const http = await freeAddress();
      const command = [
        ...serverCommand(addresses, undefined, []),
        ...`--initial-members ${members} --grpc-server ${grpcServer} --listen-http ${http}`.split(
          ' ',
        ),
      ];
      const environment = tls ? this.#tlsVariables(id) : {};
      const node = new ProcessNode(
        { ...addresses, logFile: `${dataDir}.log` },
        { command, environment },
      );
      this.nodes.push(node);
      this.#httpAddresses.set(node, http);
      node.start();
    }
    this.environment['ROLLCALL_ENDPOINTS'] = this.endpoints.join();
    await this.untilReady();
  }

  async #issueCertificates(): Promise<void> {
    await this.rollcall('certs init');
    for (const [at, host] of NODE_HOSTS.entries()) {
      await this.rollcall(`certs issue n${at + 1} --host ${host} --host ${CLUSTER_NAME}`);
    }
    await this.rollcall('certs issue checkout --client');
    Object.assign(this.environment, this.#tlsVariables('checkout'));
    setClientCertFor(this.endpoints, join(this.directory, 'certs'), 'checkout');
  }

  #tlsVariables(name: string): Readonly<Record<string, string>> {
    const path = (file: string): string => join(this.directory, 'certs', file);
    return {
      ROLLCALL_TLS_CA: path('ca.crt'),
      ROLLCALL_TLS_CERT: path(`${name}.crt`),
      ROLLCALL_TLS_KEY: path(`${name}.key`),
    };
  }
}
