// The findings of `rollcall check-data`, and the operator advice shared by its checks.
import { UnknownFormatError } from '../../../shared/lib/unknown-format.ts';

/**
 * `check-data` prints these values. `absent`: no node data. `sound`: intact. `note`: worth
 * knowing, but not a failure; the advice says whether the operator must act. `later`: written by a
 * newer version and unreadable by this one. `damaged`: corrupt.
 */
type Severity = 'absent' | 'sound' | 'note' | 'later' | 'damaged';

/** What a finding is about. `content` is the result of applying the log to the state. */
type Component = 'directory' | 'identity' | 'log' | 'state' | 'content';

export interface Finding {
  readonly part: Component;
  readonly verdict: Severity;
  /** One or more sentences. */
  readonly text: string;
  /** What the operator should do, or ''. */
  readonly advice: string;
}

export type AddFinding = (verdict: Severity, text: string, advice?: string) => void;

/** Returns a function that adds findings about `part` to `findings`. */
export const findingAdder =
  (findings: Finding[], part: Component): AddFinding =>
  (verdict, text, advice = '') => {
    findings.push({ part, verdict, text, advice });
  };

export const advice = {
  replaceNode:
    'Do not delete anything. If the other members are a majority, keep these files and replace this node ("Replace a dead node" in ' +
    'docs/operations/membership.md); otherwise see docs/operations/recovery.md.',
  stopBefore: (index: number) =>
    `Do not delete anything. If a majority of the nodes stops at this entry, use a version that can apply it, or drop it and all later entries with rollcall recover --stop-before ${index}.`,
  useNewerVersion: 'No data is lost. Leave it unchanged, and use the version that wrote it.',
  autoRejoin:
    'Do not delete anything. Start the node: if the other members form a majority, it ' +
    'quarantines this log and rejoins automatically. Otherwise see ' +
    'docs/operations/recovery.md.',
  manualRestore:
    'Do not delete anything. The node cannot start with this damaged-log: restore the log ' +
    'from it ("Temporary loss of all logs" in docs/operations/recovery.md) or, if it is not ' +
    'needed, move damaged-log out of the data directory.',
  rebuildFromLog: 'Nothing to do: the next start rebuilds it from the log, which is intact.',
  replayMissingWrites:
    'Nothing to do: the next start uses the intact part of this file and replays the rest from the Raft log.',
  moveState:
    'Move the directory `state` out of the data directory and start the node: before serving, ' +
    'it rebuilds the state from the log if that is complete, or else from the leader. Without ' +
    'a majority, leave it unchanged and see docs/operations/recovery.md.',
  quarantinedState: 'Do not delete it: see "Quarantined state" in docs/operations/recovery.md.',
  fetchSnapshot:
    'Start the node while the other members form a majority: before serving, it gets a ' +
    'snapshot from the leader. Without a majority, see docs/operations/recovery.md: this node ' +
    'cannot rebuild the state alone.',
} as const;

/**
 * Returns the result of `read`. If a later version wrote the data, adds a finding and returns
 * `fallback`.
 */
export async function catchNewerFormat<T>(
  read: () => Promise<T>,
  fallback: T,
  add: AddFinding,
): Promise<T> {
  try {
    return await read();
  } catch (error) {
    if (!(error instanceof UnknownFormatError)) throw error;
    add('later', `${error.message}.`, advice.useNewerVersion);
    return fallback;
  }
}
