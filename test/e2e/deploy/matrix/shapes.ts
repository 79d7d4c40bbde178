// The planned changes of the matrix, as an operator makes them with and without Rollcall.
import type { LookupFunction } from 'node:net';
import { expect } from 'vitest';
import { cliCommand } from '../../../support/deployment/deployment.ts';
import { pollUntil } from '../../../support/poll.ts';
import type { ProcessCluster } from '../../../support/process-cluster.ts';
import { SpawnedProgram } from '../../../support/spawned-program.ts';
import type { Program, Provider, Spec } from './providers.ts';

const START_MS = 120_000;

async function rollcall(args: string, exitCode = 0): Promise<string> {
  using command = new SpawnedProgram(cliCommand(args));
  expect(await command.exited(2 * START_MS), command.output).toBe(exitCode);
  return command.output;
}

/** The programs of one service. Each has a number, which is the last octet of its address. */
export class Fleet implements Disposable {
  readonly service: string | undefined;
  readonly #provider: Provider;
  readonly #running = new Map<number, Program>();

  constructor(provider: Provider, service: string | undefined) {
    this.#provider = provider;
    this.service = service;
  }

  /** Lists each program from its start to its exit, as the DNS of Compose does. */
  readonly lookup: LookupFunction = (_name, _options, callback) => {
    const all = [...this.#running.keys()].map((at) => ({ address: this.#hostOf(at), family: 4 }));
    setImmediate(callback, all.length > 0 ? null : new Error('no program is running'), all);
  };

  async start(at: number, version: string, more: Partial<Spec> = {}): Promise<void> {
    const spec = { service: this.service, host: this.#hostOf(at), version, ...more };
    this.#running.set(at, await this.#provider.start(spec));
  }

  async stop(at: number): Promise<void> {
    await this.#running.get(at)?.stop();
    this.#running.delete(at);
  }

  responds(at: number, path = this.#provider.readinessPath ?? '/'): Promise<void> {
    const url = `http://${this.#hostOf(at)}:8080${path}`;
    const isOk = async (): Promise<boolean> =>
      (await fetch(url, { method: 'HEAD', headers: { connection: 'close' } })).ok;
    const explain = (): string => this.#running.get(at)?.output?.() ?? '';
    return pollUntil(isOk, { what: `a response from ${url}`, timeoutMs: START_MS, explain });
  }

  /** Starts a program, and waits as a deployment does. */
  async deploy(at: number, version: string): Promise<void> {
    await this.start(at, version);
    if (this.service === undefined || this.#provider.readinessPath) await this.responds(at);
    else await rollcall(`instances ${this.service} --healthy --version ${version} --wait 2m`);
  }

  [Symbol.dispose](): void {
    for (const program of this.#running.values()) program[Symbol.dispose]();
  }

  #hostOf(at: number): string {
    return `${this.#provider.subnet}.${at + 10}`;
  }
}

export interface Shape {
  readonly isElection?: true;
  /** The new version never works. Without Rollcall, the service is then down. */
  readonly fails?: true;
  prepare(fleet: Fleet): Promise<void>;
  change(fleet: Fleet, cluster: ProcessCluster): Promise<void>;
}

const one = (fleet: Fleet): Promise<void> => fleet.deploy(1, 'v1');

/** Returns once the candidate holds the lease or stands by. */
async function join(fleet: Fleet, at: number, version: string): Promise<void> {
  await fleet.start(at, version, { isActive: true });
  await rollcall(`instances ${fleet.service} --version ${version} --wait 2m`);
}

/** Without Rollcall, the operator stops the program on one host and starts it on the next. */
const election = (change: Shape['change']): Shape => ({
  isElection: true,
  async prepare(fleet) {
    if (fleet.service === undefined) return one(fleet);
    await join(fleet, 1, 'v1');
    await rollcall(`instances ${fleet.service} --healthy --wait 2m`);
    for (const at of [2, 3]) await join(fleet, at, `v1.${at}`);
  },
  async change(fleet, cluster) {
    if (fleet.service !== undefined) return change(fleet, cluster);
    await fleet.stop(1);
    await fleet.deploy(2, 'v2');
  },
});

export const SHAPES: Readonly<Record<string, Shape>> = {
  'one, restarted': {
    prepare: one,
    async change(fleet) {
      await fleet.stop(1);
      await fleet.deploy(1, 'v2');
    },
  },
  'one, replaced': {
    prepare: one,
    async change(fleet) {
      await fleet.deploy(2, 'v2');
      await fleet.stop(1);
    },
  },
  'two, restarted in turn': {
    async prepare(fleet) {
      await Promise.all([1, 2].map((at) => fleet.deploy(at, `v1.${at}`)));
    },
    async change(fleet) {
      for (const at of [1, 2]) {
        await fleet.stop(at);
        await fleet.deploy(at, `v2.${at}`);
      }
    },
  },
  'active, resigns': election(async ({ service }) => {
    await rollcall(`active ${service} --resign`);
  }),
  'active, resigns after a node has died': election(async ({ service }, cluster) => {
    const leader = await cluster.waitForLeader();
    await cluster.nodes.findLast((node) => node !== leader)?.kill();
    await rollcall(`active ${service} --resign`);
  }),
  'active, three restarted from the holder on': election(async (fleet) => {
    for (const at of [1, 2, 3]) {
      await fleet.stop(at);
      await join(fleet, at, `v2.${at}`);
    }
  }),
  'a successor that never becomes healthy': {
    fails: true,
    prepare: one,
    async change(fleet) {
      if (fleet.service === undefined) return fleet.stop(1);
      await fleet.start(2, 'v2', { isBroken: true });
      await fleet.responds(2, '/actuator/health/liveness');
      await rollcall(`instances ${fleet.service} --healthy --version v2 --wait 5s`, 1);
      await fleet.stop(2);
    },
  },
};
