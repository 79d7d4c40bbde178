// A cluster, the Spring applications that call the service pay, and the providers of one scenario.
import { randomUUID } from 'node:crypto';
import { freePorts } from '../../../support/free-ports.ts';
import { clientFor } from '../../../support/client-for.ts';
import type { Cluster } from '../consul/cluster.ts';
import { eventually, TIMEOUT_MS } from '../eventually.ts';
import {
  Application,
  APPLICATIONS,
  buildApplication,
  post,
  type Profile,
  type Release,
  withJvmOptions,
} from './application.ts';

const CLIENT_TYPES = ['RestTemplate', 'RestClient', 'WebClient', 'WebClientFilter', 'OpenFeign'];

export class Deployment {
  readonly cluster: Cluster;
  readonly admin: ReturnType<typeof clientFor>;
  readonly callers: Application[] = [];
  /** For each type of client, the URL that forwards to pay. */
  readonly routes = new Map<string, string>();
  readonly #release: Release;
  readonly #applications: Application[] = [];
  #endpoints = '';

  constructor(release: Release, cluster: Cluster) {
    this.#release = release;
    this.cluster = cluster;
    this.admin = clientFor(cluster.processes.endpoints, { timeoutMs: TIMEOUT_MS });
  }

  async launch(
    profiles: readonly Profile[],
    properties: readonly string[],
    wrapper: (port: number) => readonly string[] = () => [],
  ): Promise<Application> {
    const command = await buildApplication(this.#release, profiles);
    const [port = 0] = await freePorts(1);
    const env = { ROLLCALL_ENDPOINTS: this.#endpoints, ROLLCALL_ENDPOINT_ORDER: 'listed' };
    const application = new Application([...wrapper(port), ...command], port, properties, env);
    this.#applications.push(application);
    return application;
  }

  /** Later applications start at the leader, so that a fault there affects all of them. */
  async preferLeader(): Promise<void> {
    const { processes } = this.cluster;
    const { clientAddress } = await processes.waitForLeader();
    this.#endpoints = [...new Set([clientAddress, ...processes.endpoints])].join();
  }

  async provider(...properties: readonly string[]): Promise<Application> {
    const all = ['spring.application.name=Pay', ...properties];
    return (await this.launch(APPLICATIONS.provider, all)).started();
  }

  /** Resolves once the process runs, before the application has started. */
  async addCaller(
    profiles: readonly Profile[],
    properties: readonly string[],
    jvmOptions = '',
  ): Promise<void> {
    const caller = await this.launch(profiles, properties, withJvmOptions(jvmOptions));
    this.callers.push(caller);
    if (profiles.includes('gateway')) this.routes.set('Gateway', `${caller.url}/static`);
    else
      for (const type of CLIENT_TYPES.slice(0, profiles.includes('callers') ? undefined : 2))
        this.routes.set(type, `${caller.url}/call/${type}`);
  }

  /** Registers a server of the test. Its id is its port. */
  async put(port: number, fields: object = {}): Promise<void> {
    const address = { instance_id: `${port}`, host: '127.0.0.1', port };
    const instance = { service_name: 'pay', ttl_ms: 3_600_000, ...address, ...fields };
    await this.admin.register({ instance, request_id: randomUUID() });
  }

  /** Waits until the DiscoveryClient of each caller has exactly these instances. */
  async lists(...instances: readonly { readonly port: number }[]): Promise<void> {
    const ports = JSON.stringify(instances.map(({ port }) => port).toSorted((a, b) => a - b));
    for (const caller of this.callers)
      await eventually('the ports of pay', () => post(`${caller.url}/ports`), ports, caller);
  }

  /** Leaves only the callers. */
  async reset(): Promise<void> {
    for (const one of this.#applications) if (!this.callers.includes(one)) one.killTree();
    const { instances } = await this.admin.listInstances({ selector: { services: ['pay'] } });
    for (const { instance_id } of instances)
      await this.admin.deregister({ instance_id, request_id: randomUUID() });
  }

  async stop(): Promise<void> {
    for (const application of this.#applications) application.killTree();
    this.admin.close();
    await this.cluster.stop();
  }
}

/** Resolves with a summary for the report. */
export type Scenario = (deployment: Deployment) => Promise<string>;
