// The fixture of the federation suite: two three-node clusters with access control in west, a link
// that can be cut, and mirror processes from west into east.
import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { NEWEST_LEVEL } from '../../../../src/shared/model/levels/command-levels.ts';
import { type RegistryClient, watch } from '../../../../src/client/index.ts';
import { assert } from '../../../../src/shared/lib/assert.ts';
import { listMirrors } from '../../../../src/integrations/mirror/administration.ts';
import { clientFor } from '../../../support/client-for.ts';
import { describeFailure } from '../../../support/deployment/calls.ts';
import {
  cliCommand,
  Deployment,
  serviceCommand,
  TIMEOUT_MS,
} from '../../../support/deployment/deployment.ts';
import { pollUntil } from '../../../support/poll.ts';
import { ProcessCluster } from '../../../support/process-cluster.ts';
import { type SocketRelay, startSocketRelay } from '../../../support/socket-relay.ts';
import type { SpawnedProgram } from '../../../support/spawned-program.ts';

export const STALE_AFTER_MS = 18_000;
const ONE_WAY_MS = 10;
/** Long enough that calls are in flight whenever an instance leaves. */
const WORK_MS = 100;

export class Site {
  readonly cluster: ProcessCluster;
  readonly client: RegistryClient & Disposable;
  readonly deployment: Deployment;

  constructor(cluster: ProcessCluster) {
    const { endpoints } = cluster;
    this.cluster = cluster;
    this.client = clientFor(endpoints);
    this.deployment = new Deployment({ endpoints });
  }

  /** Runs a command, and returns its standard output. */
  async cli(args: string): Promise<string> {
    const [file = '', ...rest] = cliCommand(args, '--endpoints', this.cluster.endpoints.join(','));
    return (await promisify(execFile)(file, rest, { timeout: TIMEOUT_MS })).stdout;
  }

  /** Starts an instance of `payment`, which drains on SIGTERM. */
  async serve(id: string): Promise<SpawnedProgram> {
    const options = { id, ports: [0], workMs: WORK_MS, sdk: 'drain' } as const;
    const program = this.deployment.spawn(serviceCommand(options));
    await program.prints(`registered ${id} `);
    return program;
  }

  /** Registers an instance without a process. */
  async put(service: string, id: string, port = 9): Promise<void> {
    const instance = { service_name: service, instance_id: id, host: '127.0.0.1', port };
    const request = { instance: { ...instance, ttl_ms: 3_600_000 }, request_id: randomUUID() };
    await this.client.register(request);
  }
}

/** What a watcher of one service has seen. */
export interface Observation {
  /** The ids of the healthy instances after each change, sorted and separated by spaces. */
  readonly lists: readonly string[];
  /** Waits until the list is this one. */
  shows(expected: string, timeoutMs?: number): Promise<void>;
}

export class Federation {
  readonly east: Site;
  readonly west: Site;
  readonly link: readonly SocketRelay[];
  readonly #mirrors: SpawnedProgram[] = [];
  readonly #stop = new AbortController();
  readonly #tokenFile: string;

  private constructor(east: Site, west: Site, link: readonly SocketRelay[]) {
    this.east = east;
    this.west = west;
    this.link = link;
    this.#tokenFile = join(east.cluster.directory, 'west.token');
  }

  static async run(trial: (federation: Federation) => Promise<string>): Promise<string> {
    await using eastCluster = await ProcessCluster.start({ nodeFlags: [] });
    const targets: string[] = [];
    const link = await Promise.all(
      [0, 1, 2].map((at) => startSocketRelay(() => targets[at] ?? '', { delayMs: ONE_WAY_MS })),
    );
    // A mirror also dials the members' advertised addresses, so those must cross the link too.
    await using westCluster = await ProcessCluster.start({
      nodeFlags: [],
      ownFlags: (id) => [`--advertise-client=${link[Number(id.slice(1)) - 1]?.address}`],
    });
    targets.push(...westCluster.endpoints);
    const federation = new Federation(new Site(eastCluster), new Site(westCluster), link);
    try {
      await federation.#prepare();
      return await trial(federation);
    } finally {
      await federation.#close();
    }
  }

  /** Gives the mirrors a new token for west. */
  async issueToken(name: string): Promise<void> {
    const request = { name, allow: ['read:*'], request_id: name };
    writeFileSync(this.#tokenFile, (await this.west.client.access.create(request)).token);
  }

  /** Starts a mirror process, and waits until it has synced or is the standby. */
  async startMirror(role: 'synced' | 'standby'): Promise<SpawnedProgram> {
    const from = this.link.map(({ address }) => address).join(',');
    const flags = `--name west --from ${from} --stale-after ${STALE_AFTER_MS}ms`;
    const command = cliCommand(`mirror rollcall ${flags} --from-token-file`, this.#tokenFile);
    const mirror = this.east.deployment.spawn(command);
    this.#mirrors.push(mirror);
    await mirror.prints(`${role}: `);
    return mirror;
  }

  until(what: string, holds: () => boolean | Promise<boolean>, timeoutMs = TIMEOUT_MS) {
    const explain = (): string => this.#mirrors.map(({ output }) => output).join('---\n');
    return pollUntil(holds, { what, timeoutMs, everyMs: 50, explain });
  }

  untilState(state: string): Promise<void> {
    const holds = async () => (await listMirrors(this.east.client))[0]?.state === state;
    return this.until(`the state ${state}`, holds);
  }

  /** Watches a service in east. */
  observe(service: string): Observation {
    const lists: string[] = [];
    const ids = new Set<string>();
    const signal = AbortSignal.any([this.#stop.signal]);
    const selector = { services: [service], healthy_only: true };
    const follow = async (): Promise<void> => {
      const messages = watch(this.east.client, { selector, resumeToken: '', signal });
      for await (const { reset, changes } of messages) {
        if (reset) ids.clear();
        for (const { kind, instance } of changes) {
          ids[kind === 'PUT' ? 'add' : 'delete'](instance?.instance_id ?? '');
        }
        if (reset || changes.length > 0) lists.push([...ids].toSorted().join(' '));
      }
    };
    follow().catch((error: unknown) => lists.push(String(error)));
    const shows = (expected: string, timeoutMs?: number): Promise<void> =>
      this.until(
        `${service} to be "${expected}"`,
        () => lists.at(-1) === expected,
        timeoutMs,
      ).catch((error: unknown) =>
        Promise.reject(new Error(`${String(error)}seen: ${lists.join(' | ')}`)),
      );
    return { lists, shows };
  }

  /** Starts two clients in east that call `payment`. */
  startLoad(): void {
    const { deployment, cluster } = this.east;
    const load = { callsPerSecond: 50, timeoutMs: 10_000, proxy: undefined };
    for (let n = 0; n < 2; n++) {
      deployment.addCaller({ route: 'balanced', endpoints: cluster.endpoints, ...load });
    }
  }

  /** Waits for 100 consecutive new calls that all and only these instances serve. */
  untilServedBy(...ids: readonly string[]): Promise<void> {
    const { calls } = this.east.deployment;
    const from = calls.length;
    return this.until(`calls to ${ids.join(' and ')}`, () => {
      const served = new Set(calls.slice(-100).map(({ instance }) => instance));
      return calls.length >= from + 100 && [...served].toSorted().join() === ids.join();
    });
  }

  /** Stops the clients. Throws if a call has failed. */
  async finishLoad(): Promise<string> {
    const { deployment } = this.east;
    const summary = await deployment.finish();
    const failures = deployment.failures.slice(0, 5).map(describeFailure);
    assert(failures.length === 0, `${summary}: ${failures.join('; ')}`);
    return summary;
  }

  async #prepare(): Promise<void> {
    for (const { cluster } of [this.east, this.west]) {
      await this.until('the newest command level', async () => {
        const statuses = await Promise.all(cluster.nodes.map((node) => node.status()));
        return statuses.every((status) => status.command_level === NEWEST_LEVEL);
      });
    }
    const { access } = this.west.client;
    const everything = { proof: 'NETWORK' as const, networks: ['any'], allow: ['all:*'] };
    await access.create({ name: 'anyone', ...everything, request_id: 'anyone' });
    await access.bootstrap({ request_id: 'bootstrap' });
    await this.issueToken('east');
  }

  async #close(): Promise<void> {
    this.#stop.abort();
    for (const { deployment, client } of [this.east, this.west]) {
      await deployment[Symbol.asyncDispose]();
      client.close();
    }
    for (const relay of this.link) await relay[Symbol.asyncDispose]();
  }
}
