// Journal mutants: on all nodes equally, after a restart, in a snapshot, and in reads of the past.
import { inArea, type Mutant, simulation, tests } from '../mutant.ts';

const journal = inArea('journal');

export const journalMutants: readonly Mutant[] = [
  journal(
    'only the first change of a batch is recorded',
    simulation,
    'core/registry/commands/command-spec.ts',
    'appendToJournal(state, header, changes, revision);',
    'appendToJournal(state, header, changes.slice(0, 1), revision);',
  ),
  journal(
    'the journal omits the source address',
    simulation,
    'core/registry/state/journal.ts',
    '      actor,\n      from,\n',
    "      actor,\n      from: '',\n",
  ),
  journal(
    'a restart loses the newest change',
    simulation,
    'core/registry/state/journal.ts',
    'reopenBlock(state, loadBlockEntries(last.value));',
    'reopenBlock(state, loadBlockEntries(last.value).slice(0, -1));',
  ),
  // The state hash does not detect this, because it was computed earlier.
  journal(
    'a snapshot loses the oldest journal entries',
    simulation,
    'core/registry/registry.ts',
    'Object.assign(state, takeLoadedState(loaded));',
    'const content = takeLoadedState(loaded);\n      content.journal.blocks.shift();\n      Object.assign(state, content);',
  ),
  journal(
    'a past state includes a newer instance that is removed while the journal is read',
    [simulation, tests('unit/api/at-revision-slow-disk.thorough.test.ts')],
    'core/node/history/history.ts',
    'if (before === undefined && after === undefined) overlay.addAbsent(entry);\n    else overlay',
    'overlay',
  ),
];
