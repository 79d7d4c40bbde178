// The self-registered instances of a run. Records their kills for the lease checker, and checks that
// a stable cluster detects one in time (G30).
import { failureOf, type InstanceRecord } from '../../../src/core/registry/index.ts';
import { CONNECTION_LEVEL } from '../../../src/shared/model/levels/command-levels.ts';
import type { KillRecord, Violation } from '../../support/checkers/history.ts';
import type { Machine } from '../machines/machine.ts';
import type { LifeAction } from '../plan/crash-plan.ts';
import { mainAddressOf } from './checked.ts';
import { Registrant } from './registrant.ts';
import type { ClientContext } from './session.ts';
import type { WriteJob } from './writer.ts';

/** G30: a crash is recorded within this time. */
export const DETECTION_MS = 1000;

export class Registrants {
  readonly #env: ClientContext;
  /** Oldest first. */
  readonly #all: Registrant[] = [];
  /** Those whose kill by `killAll` the leader must detect. */
  #detectable: readonly Registrant[] = [];

  constructor(env: ClientContext, machines: readonly Machine[]) {
    this.#env = env;
    env.instances.fault = (by, address) => {
      const machine = machines.find(({ id }) => id === by);
      const owner = this.#all.findLast((one) => mainAddressOf(one.instanceId) === address);
      return machine && owner?.probe(machine);
    };
  }

  async perform(job: WriteJob, { id, event }: LifeAction): Promise<void> {
    const last = this.#all.findLast(({ instanceId }) => instanceId === id);
    if (event.kind === 'start') {
      last?.kill({ kind: 'kill' });
      const started = new Registrant(this.#env, id, job.random);
      this.#all.push(started);
      return started.start(job, event);
    }
    if (last === undefined || last.killedAtMs !== undefined) return undefined;
    switch (event.kind) {
      case 'close':
        return last.close(event);
      case 'move':
        return last.move(event);
      case 'hang':
        return last.hang(event);
      case 'kill':
        return last.kill(event);
    }
  }

  /** Call once the cluster has converged. */
  killAll(): void {
    const running = this.#all.filter(({ killedAtMs }) => killedAtMs === undefined);
    const level = this.#env.leader().node?.registry.level ?? 0;
    if (level >= CONNECTION_LEVEL)
      this.#detectable = running.filter((one) => this.#isDetectable(one));
    for (const one of running) one.kill({ kind: 'kill' });
  }

  /** Call `DETECTION_MS` after `killAll`. */
  checkDetection(): readonly Violation[] {
    return this.#detectable.flatMap((one) => {
      const record = this.#recordOf(one);
      if (record === undefined) return [];
      this.#env.coverage.count('crashesDetectedInTime');
      if (failureOf(record)?.kind === 'crashed' && record.status !== 'healthy') return [];
      const evidence = `${describe(one)} is not marked as crashed ${DETECTION_MS} ms after its kill`;
      return { guarantee: 'G30', evidence };
    });
  }

  /** A failed instance must lose its connection once a member has seen that connection close. */
  checkDisconnection(): readonly Violation[] {
    return this.#all
      .filter((one) => {
        const { kind, isConnected } = failureOf(this.#recordOf(one)) ?? {};
        return this.#isLinked(one) && kind === 'failed' && isConnected;
      })
      .map((one) => ({ guarantee: 'G27', evidence: `${describe(one)} still counts as connected` }));
  }

  /**
   * A new leader knows no renewals. Until it gets one, it can take a connection that has just been
   * replaced for the latest, so a move behind a new firewall counts as a kill during an election.
   */
  kills(electionsMs: readonly number[]): readonly KillRecord[] {
    return this.#all.flatMap(({ instanceId, generation, killedAtMs, filteredMoves }) => {
      const moves = filteredMoves.filter(({ fromMs, toMs }) =>
        electionsMs.some((atMs) => atMs >= fromMs && atMs <= toMs),
      );
      const atMs = moves[0]?.fromMs ?? killedAtMs;
      return atMs === undefined ? [] : { instanceId, generation, atMs };
    });
  }

  #isDetectable(one: Registrant): boolean {
    const isReached = one.reachedBy.has(one.connection?.process) && !one.isFiltered;
    return isReached && this.#isLinked(one) && this.#recordOf(one) !== undefined;
  }

  /** Whether a running voter has acknowledged a heartbeat on the instance's last connection. */
  #isLinked({ connection }: Registrant): boolean {
    if (connection?.isLinked !== true) return false;
    return this.#env.voters().some(({ process }) => process === connection.process);
  }

  #recordOf({ instanceId, generation }: Registrant): InstanceRecord | undefined {
    const record = this.#env.leader().node?.registry.get('default', instanceId);
    return record?.generation === generation ? record : undefined;
  }
}

const describe = ({ instanceId, generation }: Registrant): string =>
  `${instanceId} of generation ${generation}`;
