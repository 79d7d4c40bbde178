// The state checks of `rollcall check-data`: verifies every record, and that the log continues
// where the state ends.
import { basename, join } from 'node:path';
import { type LogIndex, logIndex } from '../../../shared/lib/ids.ts';
import { type InspectedState, inspectState } from './inspect-state.ts';
import {
  type AddFinding,
  findingAdder,
  advice,
  type Finding,
  catchNewerFormat,
} from './data-finding.ts';
import { isEmptyOrAbsent } from '../data-dir/data-dir.ts';
import { findCorruptFiles } from '../state/leveldb-files.ts';
import { isQuarantineName } from '../state/quarantine.ts';
import type { InspectedLog } from '../wal/inspect.ts';

/** `owner` is the node's incarnation. `log` is undefined if the log is unreadable. */
export async function checkState(
  directory: string,
  owner: string,
  log: InspectedLog | undefined,
  findings: Finding[],
): Promise<InspectedState> {
  const add = findingAdder(findings, 'state');
  const compactedIndex = log?.atOpen.compacted.index ?? logIndex(0);
  const inspection = await catchNewerFormat(
    () => inspectState(join(directory, 'state'), owner, compactedIndex),
    undefined,
    add,
  );
  if (inspection === undefined) return { kind: 'absent' };
  const { state, sealed, leftovers, quarantined } = inspection;
  for (const { path, reason } of quarantined) {
    const text = `A state that could not be verified is kept in ${basename(path)}: ${reason}.`;
    add('damaged', text, advice.quarantinedState);
  }
  const hasFullLog = log !== undefined && compactedIndex === 0;
  const remedy = hasFullLog
    ? advice.rebuildFromLog
    : log === undefined
      ? advice.replaceNode
      : advice.fetchSnapshot;
  switch (state.kind) {
    case 'absent':
      if (hasFullLog) {
        const text =
          log.atOpen.lastIndex === 0 ? 'There is no state yet.' : 'There is no state store.';
        add('note', text, log.atOpen.lastIndex === 0 ? '' : advice.rebuildFromLog);
      } else if (log !== undefined) {
        const text = `There is no state, and the log is compacted up to entry ${compactedIndex}.`;
        add('damaged', text, remedy);
      }
      break;
    case 'unusable': {
      const text = `The state in ${basename(state.path)} cannot be used: ${state.reason}.`;
      add('damaged', text, remedy);
      break;
    }
    case 'verified': {
      const { appliedIndex, meta } = state.atOpen;
      const text = `The state is intact: applied up to entry ${appliedIndex}, revision ${meta.revision}, hash ${meta.hash}.`;
      add('sound', text);
      if (isQuarantineName(basename(state.path))) {
        const message = `It is in ${basename(state.path)}, where an earlier start quarantined it.`;
        add('note', message, 'Nothing to do: the next start uses it again.');
      }
      if (log !== undefined)
        checkRange(log, state.atOpen.appliedIndex, state.atOpen.appliedTerm, add);
    }
  }
  if (state.kind !== 'unusable') await checkFiles(directory, state, add);
  if (sealed !== undefined) {
    add(
      'note',
      `A snapshot up to entry ${sealed.index} was received and replaces the state.`,
      'Nothing to do: the next start completes it.',
    );
  } else if (leftovers.length > 0) {
    const names = leftovers.map((path) => basename(path)).join(', ');
    add(
      'note',
      `A state replacement was left unfinished: ${names}.`,
      'Nothing to do: the next start removes what is not needed.',
    );
  }
  return state;
}

/**
 * Checks the raw files, because LevelDB ignores corruption at the end of its own log and in blocks
 * that it does not read.
 */
async function checkFiles(
  directory: string,
  state: InspectedState,
  add: AddFinding,
): Promise<void> {
  const path = state.kind === 'verified' ? state.path : join(directory, 'state');
  if (await isEmptyOrAbsent(path)) return;
  for (const { name, reason } of await findCorruptFiles(path)) {
    const file = join(basename(path), name);
    const remedy = name.endsWith('.log') ? advice.replayMissingWrites : advice.moveState;
    add('damaged', `${file} is corrupt: ${reason}.`, remedy);
  }
}

/** Checks that the state's last applied entry is in the log, with the same term. */
function checkRange(
  { atOpen }: InspectedLog,
  appliedIndex: LogIndex,
  appliedTerm: number,
  add: AddFinding,
): void {
  const { compacted, lastIndex, runs } = atOpen;
  if (appliedIndex > lastIndex) {
    add(
      'damaged',
      `The state holds everything up to entry ${appliedIndex} and the log ends at ${lastIndex}: the log has lost acknowledged entries.`,
      advice.autoRejoin,
    );
    return;
  }
  if (appliedIndex < compacted.index) {
    add(
      'damaged',
      `The state ends at entry ${appliedIndex} and the log begins after ${compacted.index}: the entries in between are missing.`,
      advice.fetchSnapshot,
    );
    return;
  }
  const run = runs.findLast(({ firstIndex }) => firstIndex <= appliedIndex);
  const expected = appliedIndex === compacted.index ? compacted.term : run?.term;
  if (expected !== undefined && appliedTerm !== 0 && expected !== appliedTerm) {
    add(
      'damaged',
      `Entry ${appliedIndex} has term ${expected} in the log but term ${appliedTerm} in the state.`,
      advice.replaceNode,
    );
  }
}
