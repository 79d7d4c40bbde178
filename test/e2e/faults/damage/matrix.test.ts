// Tests the damage matrix without processes: it covers every file, applies the stated damage and
// detects each kind of wrong response.
import { describe, expect, test } from 'vitest';
import { seededRandom } from '../../../../src/shared/lib/random.ts';
import { donorOf, type Outcome } from './cell.ts';
import { cellsOf, nameOfCell, quickCells, roles, seedOf } from './cells.ts';
import { damageFile, damageKinds } from './damages.ts';
import { endingOf, missingIn } from './ending.ts';
import { expected } from './expectations.ts';
import { logKinds } from './fixture.ts';
import { checkKnown, classify, fileClasses } from './file-classes.ts';
import type { StoredFile } from './stored-file.ts';
import { verdictOf } from './report.ts';
import { contentOf, ExpectedState } from './expected-state.ts';

describe('the files of a data directory', () => {
  test.for([
    ['identity.json', 'identity'],
    ['lock-0123456789abcdef.sock', 'lock'],
    ['wal/0000000001.wal', 'segment'],
    ['wal/0000000002.wal.preparing', 'segment-preparing'],
    ['state/000012.log', 'state-log'],
    ['state/000012.ldb', 'state-table'],
    ['state/MANIFEST-000011', 'state-manifest'],
    ['state/LOG.old', 'state-info'],
    ['state.incoming/CURRENT', 'staged'],
    ['state.old/000012.ldb', 'former-state'],
    ['state.foreign/000012.ldb', 'passing'],
    ['state.foreign-2/000012.ldb', 'passing'],
    ['state.doubted/CURRENT', 'passing'],
    ['state.sealed', 'sealed-marker'],
  ] as const)('%s has the class %s', ([path, kind]) => {
    expect(classify(path)).toBe(kind);
  });

  test.for(['votes.json', 'wal/index', 'state/lost/000012.log', 'state/000012.bin', 'snapshots/1'])(
    'the unclassified file %s fails the run',
    (path) => {
      expect(() => checkKnown(['identity.json', path])).toThrow(path);
    },
  );

  test('every class is damaged, and every cell has an allowed outcome', () => {
    const cells = cellsOf({});
    expect(new Set(cells.map(({ file }) => file))).toEqual(new Set(fileClasses));
    expect(new Set(cells.map(({ damage }) => damage))).toEqual(new Set(damageKinds));
    for (const { file, damage, logs } of cells) {
      expect(expected(file, damage, logs)).not.toHaveLength(0);
    }
    expect(new Set(cells.map(nameOfCell)).size).toBe(cells.length);
  });

  test('the quick cells are distinct and cover every class, damage, role and log', () => {
    const names = cellsOf({}).map((cell) => nameOfCell(cell).replace(/ \w+$/, ''));
    for (const cell of quickCells) expect(names).toContain(nameOfCell(cell).replace(/ \w+$/, ''));
    expect(new Set(quickCells.map((cell) => seedOf(cell, 1))).size).toBe(quickCells.length);
    expect(new Set(quickCells.map(({ file }) => file))).toEqual(new Set(fileClasses));
    expect(new Set(quickCells.map(({ damage }) => damage))).toEqual(new Set(damageKinds));
    expect(new Set(quickCells.map(({ role }) => role))).toEqual(new Set(roles));
    expect(new Set(quickCells.map(({ logs }) => logs))).toEqual(new Set(logKinds));
  });
});

test('a run that damaged nothing is inconclusive', () => {
  const [cell] = quickCells;
  if (cell === undefined) throw new Error('there are quick cells');
  const wrong: readonly string[] = [];
  const empty: Outcome = { cell, ending: undefined, story: '', wrong, ms: 0 };
  const ending = 'unharmed' as const;
  expect(verdictOf([empty, empty], 2)).toBe('nothing');
  expect(verdictOf([empty, { ...empty, ending }], 2)).toBe('promised');
  expect(verdictOf([{ ...empty, ending }], 2)).toBe('interrupted');
  expect(verdictOf([empty, { ...empty, wrong: ['lost'] }], 3)).toBe('wrong');
});

describe('damage', () => {
  const file = { used: Buffer.from('x'.repeat(9000)), size: 20_000 };
  const donor = { used: Buffer.from('y'), size: 1 };

  test.for(damageKinds)('%s changes only the target file', (kind) => {
    for (let seed = 0; seed < 50; seed++) {
      const damaged = damageFile(kind, file, seededRandom(seed), { old: donor, other: donor });
      if (damaged.kind === 'gone') continue;
      if (damaged.kind === 'void') throw new Error(damaged.why);
      const same = damaged.file.size === file.size && damaged.file.used.equals(file.used);
      expect(same).toBe(false);
    }
    expect(file.used.equals(Buffer.from('x'.repeat(9000)))).toBe(true);
  });

  test('is not applicable if the copy is identical', () => {
    const donors = { old: { ...file, used: Buffer.from(file.used) }, other: undefined };
    expect(damageFile('old', file, seededRandom(1), donors).kind).toBe('void');
    expect(damageFile('other', file, seededRandom(1), donors).kind).toBe('void');
  });

  test('replaces a spare segment with a non-empty one of any name', () => {
    const spare = { used: Buffer.alloc(0), size: 1 << 20 };
    const written = { used: Buffer.from('x'), size: 1 << 20 };
    const cell = { file: 'segment-spare' } as const;
    const [first, second] = ['wal/0000000001.wal', 'wal/0000000002.wal'];
    const donorFor = (one: StoredFile, two: StoredFile) =>
      donorOf(
        cell,
        second,
        new Map([
          [first, one],
          [second, two],
        ]),
      );
    expect(donorFor(written, spare)).toBe(written);
    expect(donorFor(spare, written)).toBe(written);
    expect(donorOf({ file: 'segment-written' }, second, new Map([[second, spare]]))).toBe(spare);
    expect(donorOf(cell, second, undefined)).toBeUndefined();
  });

  test('to an all-zero segment can flip a bit but not zero a page', () => {
    const spare = { used: Buffer.alloc(0), size: 1 << 20 };
    const donors = { old: undefined, other: undefined };
    expect(damageFile('flip', spare, seededRandom(1), donors).kind).toBe('content');
    expect(damageFile('zero', spare, seededRandom(1), donors).kind).toBe('void');
  });
});

const write = (model: ExpectedState, revision: number): void => {
  const instanceId = `i${revision}`;
  model.acknowledged(revision, { kind: 'register', instanceId, mark: `m${revision}` });
};
const after = (...revisions: readonly number[]) =>
  new Map(revisions.map((revision) => [`i${revision}`, contentOf(`m${revision}`, revision)]));

describe('the expected state', () => {
  const base = { by: 'n1', atLeast: 0 };

  test('follows the acknowledged writes, in any response order', () => {
    const model = new ExpectedState(0, new Map());
    model.observe({ ...base, revision: 2, catalogue: after(1, 2) });
    write(model, 2);
    write(model, 1);
    expect(model.violations()).toEqual([]);
    expect(model.checked).toBe(1);
  });

  test.for([
    ['a write that is missing', { revision: 2, catalogue: after(1) }, 'true is m2@2'],
    ['a write from a later revision', { revision: 1, catalogue: after(1, 2) }, 'true is nothing'],
    ['a value of another revision', { revision: 1, catalogue: new Map([['i1', 'm0@1']]) }, 'm0@1'],
    ['an unknown revision', { revision: 3, catalogue: after(1, 2) }, 'which nobody wrote'],
    ['a stale read', { revision: 1, atLeast: 2, catalogue: after(1) }, 'after 2'],
  ] as const)('detects %s', ([, response, evidence]) => {
    const model = new ExpectedState(0, new Map());
    write(model, 1);
    write(model, 2);
    model.observe({ ...base, ...response });
    expect(model.violations().join()).toContain(evidence);
  });

  test('detects a duplicate revision and a lost one', () => {
    const model = new ExpectedState(0, new Map());
    write(model, 1);
    write(model, 1);
    write(model, 3);
    expect(model.violations()).toEqual([
      expect.stringContaining('two writes were acknowledged with revision 1'),
      expect.stringContaining('2 never'),
    ]);
  });
});

describe('an outcome', () => {
  test("is derived from the exit code, or else from the node's log", () => {
    const running = { event: 'running', applied_index: 40 };
    expect(endingOf(11, [])).toBe(11);
    expect(endingOf(undefined, [running])).toBe('unharmed');
    expect(endingOf(undefined, [{ event: 'running', applied_index: 0 }])).toBe('from-log');
    expect(endingOf(undefined, [running, { event: 'snapshot_installed' }])).toBe('from-peer');
    expect(endingOf(undefined, [{ event: 'taken_back' }, running])).toBe('taken-back');
    expect(endingOf(undefined, [{ event: 'log_quarantined' }, running])).toBe('taken-back');
    const torn = { msg: 'the last write to the log was torn and never acknowledged: cut' };
    expect(endingOf(undefined, [torn, running])).toBe('cut');
  });

  test('that refuses to start names the file or directory and the remedy', () => {
    const message = 'the log /data/n1/wal is damaged: restore it';
    expect(missingIn(message, '/data/n1', 'wal/0000000001.wal')).toBeUndefined();
    expect(missingIn('restore it', '/data/n1', 'wal/0000000001.wal')).toContain('named');
    expect(missingIn('/data/n1/wal is damaged', '/data/n1', 'wal')).toContain('what to do');
    expect(missingIn('', '/data/n1', 'wal')).toContain('nothing was said');
  });
});
