// Loop iterations and time: queued input is stepped before elapsed time, and a pause is reported as
// a clock gap.
import { describe, expect, test } from 'vitest';
import { Inputs } from '../../../../../src/core/node/runtime/inputs.ts';
import { RegistryTime } from '../../../../../src/core/node/runtime/registry-time.ts';
import { Ticker } from '../../../../../src/core/node/loop/ticker.ts';
import { NodeCounters } from '../../../../../src/core/node/runtime/counters.ts';
import type { Input } from '../../../../../src/core/raft/index.ts';
import { electedCluster } from '../../../../support/elected-cluster.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { registration } from '../../../../support/memory-cluster.ts';
import { nodeOf } from '../node-of.ts';

/** The inputs that Raft receives. */
function stepped(inputs: Inputs): readonly string[] {
  const trace: string[] = [];
  inputs.stepInto({
    step: (input) =>
      void trace.push(input.kind === 'clockGap' ? `clockGap ${input.ticks}` : input.kind),
  });
  return trace;
}

describe('a loop iteration', () => {
  const peer = { kind: 'peerUnreachable', peer: 'n2' } as unknown as Input;

  test('steps the queued inputs, then time, each once', () => {
    const inputs = new Inputs();
    inputs.elapsed(2, false);
    inputs.push(peer);
    inputs.push(peer);
    expect(stepped(inputs)).toEqual(['peerUnreachable', 'peerUnreachable', 'tick', 'tick']);
    expect(stepped(inputs)).toEqual([]);
  });

  test('reports a gap once, with a single tick', () => {
    const inputs = new Inputs();
    inputs.elapsed(500, true);
    expect(stepped(inputs)).toEqual(['clockGap 500', 'tick']);
  });

  test('applies one slice of a backlog and leaves the rest to the next', async () => {
    const { cluster, leader, follower: behind, other } = await electedCluster();
    cluster.network.partition(`${leader} ${other} | ${behind}`);
    const ids = Array.from({ length: 100 }, (_, at) => `i-${at}`);
    await Promise.all(ids.map((id) => cluster.register(leader, id)));
    const { registry } = cluster.node(behind);
    const { clock } = cluster.running(behind);
    const apply = registry.apply.bind(registry);
    let applied = 0;
    let max = 0;
    const writeMore = async (): Promise<void> => {
      for (let at = 100; at < 110; at++) await cluster.write(leader, registration(`i-${at}`));
    };
    // Each takes 5 ms.
    clock.now = () => cluster.clock.now() + 5 * applied;
    registry.apply = (command) => {
      if (applied === 0) void writeMore();
      applied++;
      return apply(command);
    };
    clock.defer = (iterate) =>
      void clock.after(5, () => {
        const before = applied;
        iterate();
        max = Math.max(max, applied - before);
      });
    cluster.network.heal();
    await cluster.clock.until(() => registry.instanceCount === 110, 'all instances');
    expect(max).toBe(2);
  });

  test('that throws is the last one, and ends the node', async () => {
    const { cluster, leader } = await electedCluster();
    const { registry } = cluster.node(leader);
    let applied = 0;
    registry.apply = () => {
      applied++;
      throw new Error('a defect');
    };
    const writes = ['a', 'b'].map((id) => cluster.outcome(cluster.write(leader, registration(id))));
    await cluster.clock.until(() => cluster.fatals.length > 0, 'the leader to exit');
    await cluster.clock.advance(1000);
    expect(cluster.fatals).toMatchObject([{ id: leader, code: 13 }]);
    expect(applied).toBe(1);
    const outcomes = await Promise.all(writes);
    const codes = outcomes.map((outcome) => ('error' in outcome ? outcome.error.code : 'applied'));
    expect(codes).toEqual(['outcomeUnknown', 'outcomeUnknown']);
  });
});

describe('the ticker', () => {
  test('delivers one tick per 10 ms, and catches up after small delays', async () => {
    const clock = new FakeClock();
    let ticks = 0;
    const loop = { elapsed: (count: number) => void (ticks += count) };
    const counters = new NodeCounters();
    const core = { running: false };
    const ticker = new Ticker(
      nodeOf({ clock, options: { heartbeatMs: 50 }, loop, core, counters }),
    );
    ticker.start();
    await clock.advance(1000);
    expect([counters.lateTimers.count, counters.lateTimers.sumMs]).toEqual([100, 0]);
    await clock.jump(37);
    expect([counters.lateTimers.count, counters.lateTimers.sumMs]).toEqual([101, 27]);
    await clock.advance(3);
    await clock.advance(20);
    expect(ticks).toBe(106);
    ticker.stop();
    await clock.advance(1000);
    expect(ticks).toBe(106);
  });

  test('delivers idle ticks before the input that ends the sleep, and late ticks after it', async () => {
    const clock = new FakeClock();
    const inputs = new Inputs();
    const core = { running: true, slept: (ticks: number) => inputs.slept(ticks) };
    const loop = { elapsed: (ticks: number, gapMs: number) => inputs.elapsed(ticks, gapMs > 0) };
    const ticker = new Ticker(nodeOf({ clock, options: { heartbeatMs: 50 }, loop, core }));
    const input = { kind: 'peerUnreachable', peer: 'n2' } as unknown as Input;
    ticker.start();
    await clock.advance(10);
    expect(stepped(inputs)).toEqual(['tick']);
    ticker.sleep(5, 80);
    await clock.advance(25);
    ticker.flushIdleTicks();
    inputs.push(input);
    expect(stepped(inputs)).toEqual(['tick', 'tick', 'peerUnreachable']);
    ticker.sleep(5, 80);
    await clock.advance(40);
    expect(stepped(inputs)).toEqual([]);
    inputs.push(input);
    await clock.jump(30);
    const four = ['tick', 'tick', 'tick', 'tick'];
    expect(stepped(inputs)).toEqual([...four, 'peerUnreachable', 'tick', 'tick', 'tick']);
    ticker.stop();
  });

  test('reports a pause longer than a heartbeat as a gap, after the pending input', async () => {
    const clock = new FakeClock();
    const trace: string[] = [];
    const loop = {
      elapsed(count: number, gapMs: number) {
        if (gapMs > 0) trace.push(`gap of ${gapMs} ms in ${count} ticks`);
      },
    };
    const ticker = new Ticker(
      nodeOf({ clock, options: { heartbeatMs: 50 }, loop, core: { running: false } }),
    );
    ticker.start();
    await clock.advance(100);
    // This input waits during the pause and is delivered before the gap is reported.
    clock.after(500, () => trace.push('input'));
    await clock.jump(2000);
    expect(trace).toEqual(['input', 'gap of 1990 ms in 200 ticks']);
    ticker.stop();
  });

  test('keeps a paused follower from campaigning on stale time or deposing a healthy leader (G16)', async () => {
    const { cluster, leader, follower } = await electedCluster();
    const { term } = cluster.node(leader).status();
    for (let round = 0; round < 5; round++) {
      cluster.running(follower).clock.pause();
      await cluster.clock.advance(3000);
      cluster.running(follower).clock.resume();
      await cluster.clock.advance(1000);
    }
    expect(cluster.leader()).toBe(leader);
    expect(cluster.node(leader).status().term).toBe(term);
  });
});

describe('registry time', () => {
  test('continues from the log and does not advance while the leader is paused', async () => {
    const clock = new FakeClock();
    const time = new RegistryTime(nodeOf({ clock }));
    await clock.advance(5000);
    time.onElected(100);
    await clock.advance(50);
    expect(time.now()).toBe(150);
    await clock.jump(60_000);
    time.pause(60_000);
    expect(time.now()).toBe(150);
    clock.shiftWallClock(-1e9);
    await clock.advance(10);
    expect(time.now()).toBe(160);
  });
});
