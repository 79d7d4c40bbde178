// A large fleet that sends heartbeats, through a killed leader, a frozen leader and a restart of all
// nodes. No instance may be lost.
import { performance } from 'node:perf_hooks';
import { setTimeout as delay } from 'node:timers/promises';
import { defined } from '../../../src/shared/lib/assert.ts';
import { type GrpcConnection, openConnection } from '../load/grpc-connection.ts';
import { cpuSeconds } from '../load/process-cpu.ts';
import type { Renewal, Target } from '../targets/target.ts';
import { awaitRecovery, failOverOnce, kill, pause } from './failover.ts';
import { type Figure, figure, type Workload } from './workload.ts';

const PER_MESSAGE = 100;
const INTERVAL_MS = 10_000;
const TTL_MS = 3 * INTERVAL_MS;
const TIMEOUT_MS = 3000;
const RETRY_MS = 500;

/** Renews each service once per interval, over one connection that moves on after a failure. */
class Heartbeats implements Disposable {
  /** The number of lost instances in each service's last response. */
  readonly lost: number[] = [];
  connection: GrpcConnection;
  readonly #addresses: readonly string[];
  #position: number;
  #isStopped = false;

  constructor(addresses: readonly string[], position: number) {
    this.#addresses = addresses;
    this.#position = position;
    this.connection = openConnection(addresses[position] ?? '');
  }

  moveTo(position: number): void {
    this.connection.close();
    this.#position = position % this.#addresses.length;
    this.connection = openConnection(this.#addresses[this.#position] ?? '');
  }

  async keepRenewing(renew: Renewal): Promise<void> {
    // Until its first response, a service counts as lost.
    const at = this.lost.push(PER_MESSAGE) - 1;
    let waitMs = Math.random() * INTERVAL_MS;
    for (; await delay(waitMs, true, { ref: false });) {
      if (this.#isStopped) return;
      const { connection } = this;
      try {
        this.lost[at] = await renew(connection, TIMEOUT_MS);
        waitMs = INTERVAL_MS;
      } catch {
        this.lost[at] = PER_MESSAGE;
        if (connection === this.connection && !this.#isStopped) this.moveTo(this.#position + 1);
        waitMs = RETRY_MS * (0.5 + Math.random());
      }
    }
  }

  [Symbol.dispose](): void {
    this.#isStopped = true;
    this.connection.close();
  }
}

const leaderOf = async (target: Target): Promise<number> =>
  defined(await target.leader(), 'a leader');

async function steadyCpu(target: Target): Promise<Figure> {
  // Garbage collection of the registrations comes first.
  await delay(TTL_MS);
  const before = cpuSeconds(target.pids());
  await delay(2 * INTERVAL_MS);
  const share = (cpuSeconds(target.pids()) - before) / ((2 * INTERVAL_MS) / 1000);
  return figure('steady CPU of all servers', 100 * share, '% of a core', 'lower');
}

async function restartAll(target: Target): Promise<Figure> {
  const positions = [...target.addresses.keys()];
  await Promise.all(positions.map((position) => target.kill(position)));
  const startMs = performance.now();
  await Promise.all(positions.map((position) => target.restart(position)));
  await awaitRecovery(target, 0);
  const seconds = (performance.now() - startMs) / 1000;
  return figure('first linearizable read after a restart of all nodes', seconds, 's', 'lower');
}

export const survival: Workload = {
  name: 'survival',
  summary: 'instances with a TTL of 30 s, through a killed leader, a frozen one and a full restart',
  inFlight: [50_000],
  rounds: 1,
  cold: true,
  bounds: [{ figures: /^lost instances/, max: 0 }],
  async run(target, { inFlight: instances, round }) {
    using heartbeats = new Heartbeats(target.addresses, await leaderOf(target));
    const registrar = openConnection(target.addresses[await leaderOf(target)] ?? '');
    for (let service = 0; service < instances / PER_MESSAGE; service++) {
      const renew = await target.expiring?.(registrar, `survival-${service}`, PER_MESSAGE, TTL_MS);
      void heartbeats.keepRenewing(defined(renew, 'the system has leases'));
    }
    registrar.close();
    const figures = [await steadyCpu(target)];
    for (const fault of [kill, pause]) {
      const { gapMs, position } = await failOverOnce(target, fault, `${round}-${figures.length}`);
      figures.push(
        figure(`pause of writes after ${fault.what} of the leader`, gapMs, 'ms', 'lower'),
      );
      await delay(INTERVAL_MS);
      await fault.recover(target, position);
      await awaitRecovery(target, position);
      // A follower of etcd forwards each keep-alive separately.
      heartbeats.moveTo(await leaderOf(target));
      await delay(INTERVAL_MS);
    }
    figures.push(await restartAll(target));
    heartbeats.moveTo(await leaderOf(target));
    await delay(TTL_MS + INTERVAL_MS);
    const lost = heartbeats.lost.reduce((sum, count) => sum + count, 0);
    figures.push(figure(`lost instances of ${instances}`, lost, '', 'lower'));
    return { void: undefined, figures };
  },
};
