// Fault: a flipped bit in the log. The node no longer knows what it acknowledged, so it quarantines
// its log and is readmitted as a new member (docs/design/storage.md).
import { monotonicMs } from '../../monotonic-clock.ts';
import { type Fault, NoEffect, affectsOne } from './fault.ts';
import {
  expectEffect,
  logEnd,
  logSince,
  restartNode,
  pickEither,
  expectCatchUp,
  tryStatus,
} from './node-state.ts';
import { corruptFrame } from './torn-tail.ts';

const minEntries = 200;
const filledTimeoutMs = 30_000;
/** Covers removal, joining as a learner, a snapshot and promotion. */
const rejoinTimeoutMs = 60_000;

export const corruptLog: Fault = {
  kind: 'corruptLog',
  needs: ['absence'],
  ...affectsOne,
  durationMs: (random) => random.integer(200, 1500),
  inject: async (ctx) => {
    const { node, name, gap } = await pickEither(ctx, 0.4);
    await expectEffect(`${node.id} to have enough log entries`, filledTimeoutMs, async () => {
      return Number((await tryStatus(node))?.last_index ?? 0) > minEntries;
    });
    const atMs = monotonicMs();
    const from = logEnd(node);
    await node.kill('SIGKILL');
    const corrupted = corruptFrame(node.dataDir, ctx.random);
    await corrupted.catch(() => undefined);
    return {
      what: `kill -9 of ${name}, a bit of its log flipped`,
      nodes: [node],
      atMs,
      gap,
      heal: async () => {
        await restartNode(node);
        const where = await corrupted.catch((cause: unknown) => {
          throw new NoEffect('the log could not be corrupted', { cause });
        });
        await expectEffect(`${node.id} to quarantine its log (${where})`, 10_000, async () =>
          (await logSince(node, from)).includes('"log_quarantined"'),
        );
        const startedAtMs = monotonicMs();
        await expectCatchUp(node, `${node.id} to be a voter again`, rejoinTimeoutMs, (view) => {
          const own = view.members.find(({ node_id: id }) => id === node.id);
          return own?.learner === false && view.leader_id !== '' && view.problems.length === 0;
        });
        const tookMs = (monotonicMs() - startedAtMs).toFixed(0);
        return `${where}; quarantined, a voter again after ${tookMs} ms`;
      },
    };
  },
};
