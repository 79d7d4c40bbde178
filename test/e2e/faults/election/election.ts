// The candidates of one service, each on its own host, with a token for only that service.
import { randomUUID } from 'node:crypto';
import { expect } from 'vitest';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { run } from '../../../support/harness/environments/command.ts';
import { childrenOf, isGone } from '../../../support/process-state.ts';
import { compiled } from '../../../support/repository-root.ts';
import type { SpawnedProgram } from '../../../support/spawned-program.ts';
import { type Interval, WorkLog } from '../../../support/work-log.ts';
import { eventually } from '../../interop/eventually.ts';
import { on, PORTS, VOTERS, WEST } from '../chaos/traffic/incidents/hosts.ts';
import type { ProductionCluster } from '../chaos/traffic/incidents/production-cluster.ts';
import type { Workspace } from '../chaos/traffic/incidents/workspace.ts';

export const TTL_MS = 6000;
const SERVER = [process.execPath, compiled('test/e2e/faults/election/programs/server.ts')];
let nextPort = 9000;

export interface Site {
  readonly workspace: Workspace;
  readonly cluster: ProductionCluster;
}

export class Election implements AsyncDisposable {
  readonly log: WorkLog;
  readonly port: number = nextPort;
  /** Further arguments of `run`, which may end with a wrapper of the program. */
  args: readonly string[] = ['--'];
  readonly #site: Site;
  readonly #service: string;
  readonly #candidates = new Map<string, SpawnedProgram>();
  readonly #frozen: Interval[] = [];

  constructor(site: Site, service: string) {
    this.#site = site;
    this.#service = service;
    this.log = new WorkLog(site.workspace.path(`${service}.work`));
    nextPort += 2;
  }

  admit(): Promise<void> {
    const name = this.#service;
    this.#site.workspace.write(`${name}.token`, randomUUID());
    const grant = `--allow register,deregister:default/${name}`;
    return this.#site.cluster.command(`token create ${name} ${grant} --adopt ${name}.token`);
  }

  /** Resolves with the holder, once the others stand by in the order of their hosts. */
  async start(count = 2): Promise<Interval> {
    await this.admit();
    this.launch(WEST[0]);
    const holder = await this.next();
    for (const host of WEST.slice(1, count)) await this.launch(host).prints('standby: ');
    return holder;
  }

  launch(host: string, command: readonly string[] = this.#run(host)): SpawnedProgram {
    const candidate = this.#spawn(host, [...on(host), ...command]);
    this.#candidates.set(host, candidate);
    return candidate;
  }

  /** Runs the CLI with the service's token, and resolves with its output. */
  async command(args: string): Promise<string> {
    const program = this.#spawn('cli', this.#site.workspace.rollcall(args));
    expect(await program.exited(), program.output).toBe(0);
    return program.output.trim();
  }

  candidateOf({ name }: Interval): SpawnedProgram {
    return defined(this.#candidates.get(name), `${name} has a candidate`);
  }

  /** Resolves with the next holder, once the service's name leads to it. */
  async next(previous?: Interval): Promise<Interval> {
    const holder = await this.log.next(previous);
    await this.resolvesTo(holder.name);
    return holder;
  }

  /** The addresses that one node lists. */
  async dig(node: string = VOTERS[0]): Promise<readonly string[]> {
    const name = `${this.#service}.default.svc.cluster.local`;
    const args = `@${node} -p ${PORTS.dns} +short +time=1 +tries=1 ${name}`;
    return (await run('dig', args.split(' '))).split('\n').filter(Boolean);
  }

  resolvesTo(...hosts: readonly string[]): Promise<void> {
    return eventually(`the addresses of ${this.#service}`, () => this.dig(), hosts);
  }

  /** Pauses `run`, its watchdog and the program's group. Returns a function that resumes them. */
  freezeHost(holder: Interval): () => void {
    const { pid } = this.candidateOf(holder);
    const groups = [pid, ...childrenOf(pid)];
    this.#frozen.push(holder);
    for (const group of groups) process.kill(-group, 'SIGSTOP');
    return () => {
      for (const group of groups.toReversed()) if (!isGone(group)) process.kill(-group, 'SIGCONT');
    };
  }

  /** Stops the candidates, and checks the order of all their work. */
  async [Symbol.asyncDispose](): Promise<void> {
    const candidates = [...this.#candidates.values()];
    for (const one of candidates)
      for (const signal of ['SIGTERM', 'SIGCONT'] as const) one.kill(signal);
    await Promise.all(candidates.map((one) => one.exited().finally(() => one.killTree())));
    expect(this.log.violations(this.#frozen)).toEqual([]);
  }

  #run(host: string): readonly string[] {
    const ports = `--port ${this.port} --named-port http=${this.port + 1}`;
    return this.#site.workspace.rollcall(
      `run --single --service ${this.#service} --ttl-ms ${TTL_MS} ${ports}`,
      ...this.args,
      ...SERVER,
      this.log.path,
      host,
      String(this.port),
    );
  }

  #spawn(name: string, command: readonly string[]): SpawnedProgram {
    const { workspace, cluster } = this.#site;
    return workspace.spawn(`${this.#service}-${name}`, command, {
      ...cluster.environmentOf('services', VOTERS),
      ROLLCALL_TOKEN: workspace.path(`${this.#service}.token`),
    });
  }
}
