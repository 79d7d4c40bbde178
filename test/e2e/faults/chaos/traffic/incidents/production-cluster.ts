// The cluster of docs/operations/production.md: made by `rollcall init`, with TLS and tokens. Only
// the paths in its configuration are changed, and the Consul API is added.
import { randomUUID } from 'node:crypto';
import { readFileSync, rmSync } from 'node:fs';
import { parse, stringify } from 'yaml';
import { defined } from '../../../../../../src/shared/lib/assert.ts';
import { pollUntil } from '../../../../../support/poll.ts';
import type { SpawnedProgram } from '../../../../../support/spawned-program.ts';
import { CLIENT_HOST, on, PORTS, REPLICA, VOTERS } from './hosts.ts';
import type { Workspace } from './workspace.ts';

/** Allows for a very busy host. */
export const TIMEOUT_MS = 120_000;
const PERMISSIONS = { services: 'register,deregister:default/*', callers: 'read:default/payment' };

export type Principal = keyof typeof PERMISSIONS;
type Settings = Readonly<Record<string, unknown>>;

export interface ClusterOptions {
  readonly isProtected: boolean;
  /** They apply to every node. */
  readonly settings: Settings;
}

export interface StartOptions {
  /** Changes to the configuration file. `undefined` removes a setting. */
  readonly settings?: Settings;
  readonly flags?: readonly string[];
  readonly prefix?: readonly string[];
}

export interface Outcome {
  readonly succeeded: boolean;
  readonly output: string;
}

export const endpointsOf = (hosts: readonly string[]): string =>
  hosts.map((host) => `${host}:${PORTS.client}`).join();

export class ProductionCluster {
  readonly ca: string;
  readonly #workspace: Workspace;
  readonly #settings: Settings;
  readonly #isProtected: boolean;
  readonly #nodes = new Map<string, SpawnedProgram>();

  constructor(workspace: Workspace, { isProtected, settings }: ClusterOptions) {
    this.#isProtected = isProtected;
    this.#workspace = workspace;
    this.#settings = settings;
    this.ca = workspace.path('cluster/certs/ca.crt');
  }

  async create(voters: readonly string[] = VOTERS): Promise<void> {
    await this.command(`init ${voters.join(' ')} --dir cluster`);
    // A token with a chosen secret can be created again without restarting gRPC clients and Envoy.
    for (const name of Object.keys(PERMISSIONS))
      this.#workspace.write(`${name}.token`, randomUUID());
    await this.start(voters);
    await this.bootstrap();
    await Promise.all([this.admit('services'), this.admitCallers()]);
  }

  async addReplica(): Promise<void> {
    await this.command(`init --add ${REPLICA} --dir cluster`);
    await this.start([REPLICA]);
  }

  /** Enables access control on an empty cluster, and turns protection off if it is to have none. */
  async bootstrap(): Promise<void> {
    rmSync(this.#workspace.path('cluster/admin.token'), { force: true });
    await this.command('token bootstrap --out cluster/admin.token --timeout-ms 60s');
    if (!this.#isProtected) await this.command('protect --all --off');
  }

  async admit(name: Principal): Promise<void> {
    await this.command(`token create ${name} --allow ${PERMISSIONS[name]} --adopt ${name}.token`);
  }

  async admitCallers(): Promise<void> {
    const resolvers = `token create resolvers --network ${CLIENT_HOST}/31 --allow dns:*`;
    await Promise.all([this.admit('callers'), this.command(resolvers)]);
  }

  /** The variables of a client that knows these nodes. */
  environmentOf(name: Principal, hosts: readonly string[]) {
    return {
      ROLLCALL_ENDPOINTS: endpointsOf(hosts),
      ROLLCALL_ENDPOINT_ORDER: 'listed',
      ROLLCALL_TLS_CA: this.ca,
      ROLLCALL_TOKEN: this.#workspace.path(`${name}.token`),
    } as const;
  }

  /** Runs the CLI as the operator. `args` are separated by spaces. */
  async attempt(args: string): Promise<Outcome> {
    const workspace = this.#workspace;
    const operator = ['sh', '-c', '[ ! -f "$0" ] || . "$0"; exec "$@"', 'cluster/operator.env'];
    return this.#run([...operator, ...workspace.rollcall(args)], args);
  }

  /** Like `attempt`, but rejects if the command fails. */
  async command(args: string): Promise<void> {
    const { succeeded, output } = await this.attempt(args);
    if (!succeeded) throw new Error(`rollcall ${args}: ${output}`);
  }

  /** Starts the nodes without waiting for them. */
  launch(hosts: readonly string[], options: StartOptions = {}): void {
    const { settings = {}, flags = [], prefix = [] } = options;
    const workspace = this.#workspace;
    for (const host of hosts) {
      workspace.note(`starting ${host}`);
      const server = workspace.rollcall('server --config', this.#configure(host, settings));
      const command = [...on(host), ...prefix, ...server, ...flags];
      this.#nodes.set(host, workspace.spawn(host, command));
    }
  }

  /** Resolves once the nodes are current, and all but a replica vote. */
  async start(hosts: readonly string[], options: StartOptions = {}): Promise<void> {
    this.launch(hosts, options);
    await this.untilCurrent(hosts);
  }

  async untilCurrent(hosts: readonly string[], timeoutMs = TIMEOUT_MS): Promise<void> {
    for (const host of hosts) {
      for (const probe of host === REPLICA ? ['current'] : ['voter', 'current']) {
        const url = `http://${host}:${PORTS.probes}/readyz?${probe}`;
        const isReady = async () => (await fetch(url, { signal: AbortSignal.timeout(2000) })).ok;
        await pollUntil(isReady, { what: url, timeoutMs, everyMs: 250 });
      }
    }
  }

  async untilRemoved(host: string): Promise<void> {
    const isRemoved = async (): Promise<boolean> => {
      const { succeeded, output } = await this.attempt('members');
      return succeeded && !output.includes(host);
    };
    await pollUntil(isRemoved, { what: `the removal of ${host}`, everyMs: 1000 });
  }

  signal(host: string, signal: NodeJS.Signals): void {
    this.#workspace.note(`${signal} to ${host}`);
    this.#node(host).kill(signal);
  }

  async stop(hosts: readonly string[], signal: NodeJS.Signals): Promise<void> {
    for (const host of hosts) this.signal(host, signal);
    await Promise.all(hosts.map((host) => this.#node(host).exited()));
  }

  /** Kills the voters and deletes their data. */
  async lose(): Promise<void> {
    await this.stop(VOTERS, 'SIGKILL');
    rmSync(this.#workspace.path('lib/rollcall'), { recursive: true });
  }

  /** Restores a backup on the first host, and lets the others join it. */
  async restore(backup: string): Promise<void> {
    const [first, ...others] = VOTERS;
    const args = `snapshot restore ${backup} --config`;
    const command = this.#workspace.rollcall(args, this.#configure(first, {}));
    const { succeeded, output } = await this.#run(command, args);
    if (!succeeded) throw new Error(`rollcall ${args}: ${output}`);
    await this.start([first]);
    const settings = { initial_members: undefined, join: endpointsOf([first]) };
    await this.start(others, { settings });
  }

  async #run(command: readonly string[], title: string): Promise<Outcome> {
    this.#workspace.note(`rollcall ${title}`);
    const program = this.#workspace.spawn('operator', command);
    const status = await program.exited(TIMEOUT_MS);
    this.#workspace.note(`rollcall ${title} exited with ${status}: ${program.output.trim()}`);
    return { succeeded: status === 0, output: program.output };
  }

  #node(host: string): SpawnedProgram {
    return defined(this.#nodes.get(host), `${host} has started`);
  }

  /** Returns the path of the node's configuration file. */
  #configure(host: string, changes: Settings): string {
    const workspace = this.#workspace;
    const written = readFileSync(workspace.path('cluster', host, 'rollcall.yaml'), 'utf8')
      .replaceAll('/etc/rollcall', workspace.path('cluster', host))
      .replaceAll(/\/var(\/lib\/\S+)/g, workspace.path('$1', host));
    const settings = {
      ...(parse(written) as Settings),
      listen_consul: `${host}:${PORTS.consul}`,
      ...(host === REPLICA && { replica: true }),
      ...this.#settings,
      ...changes,
    };
    return workspace.write(`${host}.yaml`, stringify(settings));
  }
}
