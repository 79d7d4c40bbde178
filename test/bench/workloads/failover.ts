// Failover time. The leader is killed, stopped or paused while clients write through the other
// nodes. Measures the time until the first registration started afterwards is acknowledged.
import { performance } from 'node:perf_hooks';
import { setTimeout as delay } from 'node:timers/promises';
import { defined } from '../../../src/shared/lib/assert.ts';
import { pollUntil } from '../../support/poll.ts';
import { percentile } from '../load/closed-loop.ts';
import { openConnection } from '../load/grpc-connection.ts';
import type { Target } from '../targets/target.ts';
import { figure, type Workload } from './workload.ts';

const probeEveryMs = 5;

/** How to take a leader down and bring it back. */
interface Fault {
  readonly what: string;
  inject(target: Target, position: number): Promise<void>;
  recover(target: Target, position: number): Promise<void>;
}

const restart = (target: Target, position: number): Promise<void> => target.restart(position);
export const kill: Fault = {
  what: 'kill -9',
  inject: (target, position) => target.kill(position),
  recover: restart,
};
const stop: Fault = {
  what: 'SIGTERM',
  inject: (target, position) => target.kill(position, 'SIGTERM'),
  recover: restart,
};
export const pause: Fault = {
  what: 'SIGSTOP',
  inject: async (target, position) => target.signal?.(position, 'SIGSTOP'),
  recover: async (target, position) => target.signal?.(position, 'SIGCONT'),
};

/**
 * Takes the leader down and probes the other nodes with a new registration every 5 ms. Resolves
 * with the outage duration.
 */
export async function failOverOnce(
  target: Target,
  fault: Fault,
  label: string,
): Promise<{ gapMs: number; position: number }> {
  const position = defined(await target.leader(), 'a leader');
  const survivors = target.addresses.filter((_, n) => n !== position);
  const connections = survivors.map((address) => openConnection(address));
  for (const [n, connection] of connections.entries()) {
    await target.register(connection, 'failover', `${label}-warm-${n}`);
  }
  const began = performance.now();
  const injected = fault.inject(target, position);
  let gapMs = Number.POSITIVE_INFINITY;
  const first = { acknowledged: false };
  let probe = 0;
  while (!first.acknowledged && performance.now() - began < 30_000) {
    const connection = defined(connections[probe % connections.length], 'a survivor');
    void target.register(connection, 'failover', `${label}-${probe++}`).then(
      () => {
        gapMs = Math.min(gapMs, performance.now() - began);
        first.acknowledged = true;
      },
      () => undefined,
    );
    await delay(probeEveryMs);
  }
  await injected;
  for (const connection of connections) connection.close();
  return { gapMs, position };
}

/** Resolves when the node serves a linearizable read again and a leader is known. */
export function awaitRecovery(target: Target, position: number): Promise<void> {
  return pollUntil(
    async () => {
      if ((await target.leader()) === undefined) return false;
      const connection = openConnection(defined(target.addresses[position], 'an address'));
      try {
        await target.list(connection, 'failover');
        return true;
      } finally {
        connection.close();
      }
    },
    { what: 'the node to recover', timeoutMs: 30_000, everyMs: 100 },
  );
}

function failoverWorkload(name: string, fault: Fault): Workload {
  const { what } = fault;
  return {
    name,
    summary: `${what} of the leader: time until a new registration is acknowledged`,
    inFlight: [20],
    run: async (target, { inFlight: times, round }) => {
      const gaps: number[] = [];
      for (let time = 0; time < times; time++) {
        const { gapMs, position } = await failOverOnce(target, fault, `${name}-${round}-${time}`);
        gaps.push(gapMs);
        await fault.recover(target, position);
        await awaitRecovery(target, position);
        process.stderr.write(`  ${what} ${time + 1}/${times}: ${gapMs.toFixed(0)} ms\n`);
      }
      gaps.sort((a, b) => a - b);
      return {
        void: gaps.some((gap) => !Number.isFinite(gap)) ? 'a fail-over took over 30 s' : undefined,
        figures: [
          figure(`gap of ${times} x ${what}, p50`, percentile(gaps, 0.5), 'ms', 'lower'),
          figure('the same, maximum', gaps.at(-1) ?? Number.NaN, 'ms', 'lower'),
        ],
      };
    },
  };
}

export const failover = failoverWorkload('failover', kill);
export const handover = failoverWorkload('handover', stop);
export const pausing = failoverWorkload('pause', pause);
