// Checks the journal against the change groups that commands returned: it holds each change once
// and in order, with the same bounds on every node and after restarts.
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { type JournalEntry, loadBlockEntries } from '../../../../../src/core/registry/index.ts';
import { storedBytes } from '../../../../../src/core/registry/instance/record-memory.ts';
import { forAll } from '../../../../support/properties.ts';
import { HISTORY_LIMITS as limits, history } from '../arbitrary-command.ts';
import {
  deregister,
  hex,
  register,
  registerBatch,
  rev,
  type Session,
  sessionOf,
} from '../fixtures.ts';

const LEVEL = 5;
const ALL = { namespace: '*', serviceName: '', instanceId: '', sinceMs: 0, view: undefined };

/** The entries that a restart would load. */
function persisted(session: Session): readonly JournalEntry[] {
  const blocks = [...session.contents().records].filter(({ key }) => key.startsWith('j/'));
  return blocks.flatMap(({ value }) => (value === undefined ? [] : loadBlockEntries(value)));
}

/** The expected entries, derived from the change groups. */
const expected = ({ groups }: Session) =>
  groups.flatMap(({ revision, changes }) =>
    changes.map(({ before, after, reason, actor }) => ({
      revision,
      reason,
      actor,
      instanceId: (after ?? before)?.instanceId,
      namespace: (after ?? before)?.namespace,
      serviceName: after?.serviceName ?? '',
      before: before && hex(storedBytes(before)),
    })),
  );

describe('the journal', () => {
  test('holds each change once and in order across any number of restarts', async () => {
    await forAll([history, fc.array(fc.boolean())], { numRuns: 200 }, (commands, restarts) => {
      const steady = sessionOf(limits, undefined, LEVEL);
      let restarting = sessionOf(limits, undefined, LEVEL);
      for (const [at, command] of commands.entries()) {
        const { registryTimeMs, unixTimeMs, requestId } = command.header;
        const by = { from: `10.0.0.${at}`, actor: `a${at}` };
        const header = {
          registryTimeMs,
          unixTimeMs,
          requestId,
          limits: command.header.limits,
          ...by,
        };
        steady.apply(command.body, header);
        restarting.apply(command.body, header);
        if (restarts[at % Math.max(1, restarts.length)] === true) {
          restarting = sessionOf(limits, restarting.contents(), LEVEL);
        }
      }
      const entries = persisted(steady);
      expect(persisted(restarting)).toEqual(entries);
      expect(entries.map(({ from }) => from.replace('10.0.0.', 'a'))).toEqual(
        entries.map(({ actor }) => actor),
      );
      const actual = entries.map((entry) => ({
        revision: entry.revision,
        reason: entry.reason,
        actor: entry.actor,
        instanceId: entry.instanceId,
        namespace: entry.namespace,
        serviceName: entry.serviceName,
        before: entry.before && hex(entry.before),
      }));
      expect(actual).toEqual(expected(steady));
    });
  });

  test('starts at its command level and writes no record below it', () => {
    const session = sessionOf({}, undefined, LEVEL - 1);
    session.apply(register({ instanceId: 'a' }));
    expect(persisted(session)).toEqual([]);
    session.registry.raiseLevel(LEVEL);
    expect(session.registry.journal.oldestRevision).toBeUndefined();
    session.apply(deregister('a', 0, 'scaled in'), { actor: 'ann', from: '10.0.0.7' });
    expect(persisted(session)).toMatchObject([
      { revision: 2, actor: 'ann', from: '10.0.0.7', reason: 'scaled in', serviceName: '' },
    ]);
    expect(session.registry.journal.oldestRevision).toBe(1);
  });

  test('keeps the last 100,000 changes plus less than one block, also after a restart', () => {
    const session = sessionOf({}, undefined, LEVEL);
    const ids = Array.from({ length: 1000 }, (_, at) => ({ instanceId: `i-${at}` }));
    const batch = (tag: number): void => {
      session.apply(registerBatch(...ids.map((id) => ({ ...id, weight: tag }))));
    };
    for (let nth = 1; nth <= 99; nth++) batch(nth);
    // Small instances give 64 entries per block, so eviction cuts through a batch.
    const restarted = sessionOf({}, session.contents(), LEVEL);
    for (let nth = 100; nth <= 103; nth++) {
      const command = registerBatch(...ids.map((id) => ({ ...id, weight: nth })));
      session.apply(command);
      restarted.apply(command);
    }
    const entries = persisted(session);
    expect(entries.length).toBeGreaterThanOrEqual(100_000);
    expect(entries.length).toBeLessThan(100_064);
    expect(entries.at(-1)).toMatchObject({ revision: 103, instanceId: 'i-999' });
    // Revision 3 is incomplete, and all later revisions are complete.
    expect(entries[0]?.revision).toBe(3);
    expect(restarted.registry.journal.oldestRevision).toBe(3);
    // Equal state hashes mean that the records are identical.
    expect(restarted.registry.meta()).toEqual(session.registry.meta());
  });
});

describe('a search', () => {
  const session = sessionOf({}, undefined, LEVEL);
  const ids = Array.from({ length: 50 }, (_, at) => `i-${at}`);
  for (let round = 1; round <= 20; round++) {
    for (const [at, instanceId] of ids.entries()) {
      const namespace = at % 2 === 0 ? 'default' : 'blue';
      const fields = { namespace, instanceId, serviceName: `s-${at % 5}`, weight: round };
      session.apply(register(fields), { unixTimeMs: round * 1000 });
    }
  }
  // A move between services belongs to both.
  session.apply(register({ instanceId: 'i-0', serviceName: 'moved' }), { unixTimeMs: 21_000 });
  const { journal } = session.registry;
  const entries = persisted(session);
  const found = (query: Partial<typeof ALL>, below = Infinity, limit = 10_000) =>
    journal.find({ ...ALL, ...query }, below, limit).map((position) => entries[position]);

  test('finds the changes of an instance or service, newest first, with few false positives', () => {
    const ofOne = found({ namespace: 'default', instanceId: 'i-4' });
    expect(ofOne.map((entry) => entry?.revision)).toEqual(
      Array.from({ length: 20 }, (_, at) => rev((19 - at) * 50 + 5)),
    );
    expect(found({ namespace: 'blue', instanceId: 'i-4' })).toEqual([]);
    expect(found({ serviceName: 's-0', namespace: 'default' })).toHaveLength(20 * 5 + 1);
    expect(found({ serviceName: 'moved' })).toHaveLength(1);
    expect(found({ namespace: 'blue' })).toHaveLength(500);
  });

  test('continues below a position and stops at the limit', () => {
    const all = journal.find(ALL, Infinity, 10_000);
    expect(all).toEqual(Array.from({ length: 1001 }, (_, at) => 1000 - at));
    expect(journal.find(ALL, 70, 10)).toEqual(all.slice(931, 941));
  });

  test('skips blocks older than the requested time', () => {
    const late = found({ sinceMs: 21_000 });
    expect(late.length).toBeLessThan(128);
    expect(late[0]).toMatchObject({ serviceName: 'moved' });
  });

  test('maps each change to the next one of the same instance', () => {
    const next = journal.next([4, 5, 54, 1000]);
    expect([...next]).toEqual([
      [4, 54],
      [5, 55],
      [54, 104],
    ]);
  });
});
