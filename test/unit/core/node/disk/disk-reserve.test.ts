// A node's free disk space compared with its reserve.
import { describe, expect, test } from 'vitest';
import { DiskReserve } from '../../../../../src/core/node/disk/disk-reserve.ts';
import type { LogStore } from '../../../../../src/core/ports/ports.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { nodeOf } from '../node-of.ts';

const RESERVE_BYTES = 1000;

function harness(options: { readonly noStatfs?: boolean } = {}) {
  const clock = new FakeClock();
  const state = {
    free: 2000,
    failing: false,
    polls: 0,
    resumes: 0,
    starved: 'no' as LogStore['outOfSpace'],
    stateStarved: false,
    events: [] as unknown[],
  };
  const note = (fields: object): void => {
    state.events.push('event' in fields ? fields.event : fields);
  };
  const freeSpace = async (): Promise<number> => {
    state.polls++;
    if (state.failing) throw new Error('EIO');
    return state.free;
  };
  const reserve = new DiskReserve(
    nodeOf({
      options: options.noStatfs === true ? {} : { freeSpace },
      core: { wake: () => undefined },
      limits: { diskReserveBytes: RESERVE_BYTES },
      logStore: {
        get outOfSpace() {
          return state.starved;
        },
        resume() {
          state.resumes++;
        },
      },
      flusher: {
        get outOfSpace() {
          return state.stateStarved;
        },
      },
      log: { info: note, warn: note },
    }),
  );
  /** Ticks as a node does. */
  const advance = async (ms: number): Promise<void> => {
    for (let passed = 0; passed < ms; passed += 100) {
      await clock.advance(100);
      reserve.tick(clock.now());
      await clock.settle();
    }
  };
  return { state, reserve, advance };
}

describe('the disk reserve', () => {
  test('is checked once a second, regardless of other activity', async () => {
    const { state, reserve, advance } = harness();
    await advance(5000);
    expect(state.polls).toBe(5);
    expect(reserve.freeBytes).toBe(2000);
    expect(reserve.problems()).toEqual([]);
  });

  test('is reached below the limit, and restored only at 125% of it', async () => {
    const { state, reserve, advance } = harness();
    const seen: [number, boolean][] = [];
    for (const free of [1000, 999, 1000, 1249, 1250, 1000, 0]) {
      state.free = free;
      await advance(1000);
      seen.push([free, reserve.isLow]);
    }
    expect(seen).toEqual([
      [1000, false],
      [999, true],
      [1000, true],
      [1249, true],
      [1250, false],
      [1000, false],
      [0, true],
    ]);
    expect(state.events).toEqual([
      'disk_reserve_reached',
      'disk_space_back',
      'disk_reserve_reached',
    ]);
    expect(reserve.problems()).toEqual([
      "0.0 MiB are free on this node's disk, less than disk_reserve_bytes (0.0 MiB): free some disk space",
    ]);
  });

  test('keeps the last value while measuring fails, and logs that once', async () => {
    const { state, reserve, advance } = harness();
    state.free = 10;
    await advance(1000);
    state.failing = true;
    await advance(3000);
    expect([reserve.freeBytes, reserve.isLow]).toEqual([10, true]);
    expect(state.events).toEqual(['disk_reserve_reached', 'disk_space_unknown']);
  });

  test.each(['spare', 'appends'] as const)(
    'counts as reached while the log is out of space (%s), which retries once half of it is free',
    async (starved) => {
      const { state, reserve, advance } = harness();
      state.starved = starved;
      state.free = 499;
      await advance(3000);
      expect([reserve.isLow, state.resumes]).toEqual([true, 0]);
      expect(reserve.problems()).toHaveLength(2);
      state.free = 500;
      await advance(1000);
      expect(state.resumes).toBe(1);
      state.starved = 'no';
      state.free = 2000;
      await advance(2000);
      expect([reserve.isLow, state.resumes]).toEqual([false, 1]);
    },
  );

  test('counts as reached while the state store is out of space, however much is free', async () => {
    const { state, reserve, advance } = harness();
    state.stateStarved = true;
    await advance(1000);
    expect(reserve.isLow).toBe(true);
    expect(reserve.problems()[0]).toContain('no disk space for the state');
  });

  test('retries failed writes every second if free space cannot be measured', async () => {
    const { state, reserve, advance } = harness({ noStatfs: true });
    await advance(1000);
    expect(reserve.isLow).toBe(false);
    state.starved = 'appends';
    await advance(3000);
    expect([reserve.isLow, reserve.freeBytes, state.resumes]).toEqual([true, undefined, 3]);
  });
});
