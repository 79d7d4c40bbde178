// A cluster for one conformance scenario, and an operator's client for it.
import { randomUUID } from 'node:crypto';
import { defined } from '../../../../src/shared/lib/assert.ts';
import type {
  Instance,
  Instance__Output,
} from '../../../../src/shared/schema/gen/rollcall/v1/Instance.ts';
import { clientFor } from '../../../support/client-for.ts';
import { cliCommand } from '../../../support/deployment/deployment.ts';
import {
  ProcessCluster,
  type ProcessClusterOptions,
  type ProcessNode,
} from '../../../support/process-cluster.ts';
import { eventually, TIMEOUT_MS } from '../eventually.ts';
import { build } from '../install.ts';
import { Drivers } from './driver.ts';
import type { Installation } from './installation.ts';

export type Setup = Installation;
export type Scenario = (setup: Setup) => Promise<void>;

export class Fixture implements AsyncDisposable {
  readonly cluster: ProcessCluster;
  /** The node that every client tries first. */
  readonly first: ProcessNode;
  readonly admin: ReturnType<typeof clientFor>;
  readonly env: NodeJS.ProcessEnv;
  readonly setup: Setup;

  private constructor(setup: Setup, cluster: ProcessCluster, first: ProcessNode) {
    const endpoints = [...new Set([first.clientAddress, ...cluster.endpoints])];
    this.setup = setup;
    this.cluster = cluster;
    this.first = first;
    this.admin = clientFor(endpoints.toReversed(), { timeoutMs: TIMEOUT_MS });
    this.env = {
      ROLLCALL_ENDPOINTS: endpoints.join(),
      ROLLCALL_ENDPOINT_ORDER: 'listed',
      // Container images often set this, and every Python process then compiles all its imports.
      PYTHONDONTWRITEBYTECODE: '',
    };
  }

  /** Starts one node, or three if `first` gives the role of the first. */
  static async start(
    setup: Setup,
    { first, ...options }: ProcessClusterOptions & { readonly first?: 'leader' | 'follower' } = {},
  ): Promise<Fixture> {
    const cluster = await ProcessCluster.start({
      nodes: first === undefined ? 1 : 3,
      nodeFlags: [],
      ...options,
    });
    const leader = await cluster.waitForLeader();
    const node = first === 'follower' ? cluster.nodes.find((one) => one !== leader) : leader;
    return new Fixture(setup, cluster, defined(node, 'a node has the role'));
  }

  drivers(env: NodeJS.ProcessEnv = {}): Drivers {
    return new Drivers(this.setup.drivers, { ...this.env, ...env });
  }

  /** Starts the stopped first node, and waits until it knows a leader. */
  restartFirst(): Promise<void> {
    this.first.start();
    const hasLeader = async (): Promise<boolean> => (await this.first.status()).leader_id !== '';
    return eventually('the restarted node to have a leader', hasLeader, true);
  }

  rollcall(args: string, env: NodeJS.ProcessEnv = {}): Promise<void> {
    return build(this.cluster.directory, cliCommand(args), { ...this.env, ...env });
  }

  async put(service: string, id: string, fields: Instance = {}): Promise<void> {
    const defaults = { host: '127.0.0.1', port: 1, ttl_ms: 3_600_000 };
    const instance = { service_name: service, instance_id: id, ...defaults, ...fields };
    await this.admin.register({ instance, request_id: randomUUID() });
  }

  async remove(id: string): Promise<void> {
    await this.admin.deregister({ instance_id: id, request_id: randomUUID() });
  }

  /** Deregisters the instance, and waits until its drain has this many pending watchers. */
  drainWaitsFor(id: string, watchers: number): Promise<void> {
    const request = { instance_id: id, request_id: randomUUID(), drain: { timeout_ms: 1000 } };
    const read = async (): Promise<number> =>
      (await this.admin.deregister(request)).watchers_pending;
    return eventually(`the pending watchers of ${id}`, read, watchers);
  }

  async instances(service: string): Promise<readonly Instance__Output[]> {
    return (await this.admin.listInstances({ selector: { services: [service] } })).instances;
  }

  hasStatuses(service: string, statuses: readonly string[]): Promise<void> {
    const read = async (): Promise<readonly string[]> =>
      (await this.instances(service)).map(({ status }) => status);
    return eventually(`the statuses of ${service}`, read, statuses);
  }

  /** Returns once an instance with this TTL and without heartbeats has expired. */
  async outlast(ttlMs: number): Promise<void> {
    await this.put('canary', 'canary', { ttl_ms: ttlMs });
    await this.hasStatuses('canary', []);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.admin.close();
    await this.cluster[Symbol.asyncDispose]();
  }
}
