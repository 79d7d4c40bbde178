// Messaging between the main thread and the probe thread.
import { expect, test } from 'vitest';
import type { Probe, Prober } from '../../../../src/core/ports/prober.ts';
import { ProberThread } from '../../../support/prober-thread.ts';

const probe = (port: number): Probe => ({
  host: '127.0.0.1',
  port,
  target: { kind: 'tcp', port: 0 },
  timeoutMs: 1000,
  loopback: true,
});
const passing: Prober = {
  probe: async ({ port }) => ({ result: 'passed', output: `at ${port}`, reached: true }),
};

test('simultaneous checks are sent as one batch, and each gets its own result', async () => {
  const thread = new ProberThread(passing);
  expect(thread.starts, 'no checks, no thread').toBe(0);
  const outcomes = await Promise.all([1, 2, 3].map((port) => thread.prober.probe(probe(port))));
  expect(outcomes.map(({ output }) => output)).toEqual(['at 1', 'at 2', 'at 3']);
  expect([thread.starts, thread.batches]).toEqual([1, [3]]);
});

test('checks in flight are inconclusive if the thread exits, and the next one restarts it', async () => {
  const probed: number[] = [];
  const thread: ProberThread = new ProberThread({
    probe(check) {
      probed.push(check.port);
      if (check.port === 2) return passing.probe(check);
      thread.end(new Error('out of memory'));
      return new Promise(() => undefined);
    },
  });
  const lost = await thread.prober.probe(probe(1));
  expect(lost.result).toBe('unknown');
  expect(thread.ends).toEqual([new Error('out of memory')]);
  expect(await thread.prober.probe(probe(2))).toMatchObject({ output: 'at 2' });
  expect([probed, thread.starts]).toEqual([[1, 2], 2]);
});
