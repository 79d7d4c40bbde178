// Journal mutants: on all nodes equally, after a restart, and in a snapshot.
import { inArea, type Mutant, simulation } from '../mutant.ts';

const journal = inArea('journal');

export const journalMutants: readonly Mutant[] = [
  journal(
    'only the first change of a batch is recorded',
    simulation,
    'registry/commands/command-spec.ts',
    'appendToJournal(state, header, changes, revision);',
    'appendToJournal(state, header, changes.slice(0, 1), revision);',
  ),
  journal(
    'the journal omits the source address',
    simulation,
    'registry/journal.ts',
    '      actor,\n      from,\n',
    "      actor,\n      from: '',\n",
  ),
  journal(
    'a restart loses the newest change',
    simulation,
    'registry/journal.ts',
    'reopenBlock(state, loadBlockEntries(last.value));',
    'reopenBlock(state, loadBlockEntries(last.value).slice(0, -1));',
  ),
  // The state hash does not detect this, because it was computed earlier.
  journal(
    'a snapshot loses the oldest journal entries',
    simulation,
    'registry/registry.ts',
    'Object.assign(state, takeLoadedState(loaded));',
    'const content = takeLoadedState(loaded);\n      content.journal.blocks.shift();\n      Object.assign(state, content);',
  ),
];
