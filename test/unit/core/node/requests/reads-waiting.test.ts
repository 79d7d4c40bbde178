// Reads that wait while the node cannot serve yet.
import { expect, test } from 'vitest';
import { revision, nodeId, term } from '../../../../../src/shared/lib/ids.ts';
import { Reads } from '../../../../../src/core/node/requests/reads.ts';
import type { QuorumRounds } from '../../../../../src/core/node/runtime/rounds.ts';
import { createCatalogue } from '../catalogue.ts';
import { nodeOf } from '../node-of.ts';
import { SyncClock } from '../loop/sync-clock.ts';

test('a leader change before the node can serve leaves reads waiting and the node running', async () => {
  const clock = new SyncClock();
  const health = { serving: false, retirement: undefined };
  const { registry } = createCatalogue();
  const rounds: Partial<QuorumRounds> = {
    join: (done) => done({ kind: 'confirmed', begunMs: clock.now() }),
    lastConfirmedMs: undefined,
  };
  const reads = new Reads(nodeOf({ clock, registry, health, rounds, quorumMs: 2000 }));
  const read = reads.read({
    consistency: 'linearizable',
    minRevision: revision(0),
    maxStalenessMs: 0,
  });
  clock.flush();
  const change = { leader: nodeId('n2'), term: term(2), isNew: true };
  reads.onLeaderChange(change);
  health.serving = true;
  reads.onLeaderChange(change);
  await expect(read).resolves.toEqual({ ageMs: 0 });
});
