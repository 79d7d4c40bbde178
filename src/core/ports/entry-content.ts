// Decodes log entries for the state machine. Shared by the running node, startup replay and offline
// inspection of a data directory.
import { InvariantError } from '../../shared/lib/assert.ts';
import { messageOf } from '../../shared/lib/errors.ts';
import { UnknownFormatError } from '../../shared/lib/unknown-format.ts';
import type { LogEntry } from '../raft/index.ts';
import { type Command, decodeCommand } from '../registry/index.ts';
import { decodeClusterRecord, clusterLevel } from './cluster-record.ts';

export const isConfiguration = ({ kind }: LogEntry): boolean =>
  kind === 'bootstrap' || kind === 'membership';

/** The command level that applies after this entry; 0 if it is not a configuration entry. */
export const entryLevel = (entry: LogEntry): number =>
  isConfiguration(entry) ? clusterLevel(decodeClusterRecord(entry.payload)) : 0;

/** Returns undefined if the entry is not a command. */
export const entryCommand = ({ kind, payload }: LogEntry): Command | undefined =>
  kind === 'command' ? decodeCommand(payload) : undefined;

/** The entry's index, kind, subject and sender, for an operator. Never throws. */
export function describeEntry(entry: LogEntry): string {
  let words: string = entry.kind;
  try {
    const command = entryCommand(entry);
    if (command !== undefined) words = describeCommand(command);
  } catch {
    words = 'unreadable command';
  }
  return `entry ${entry.index} (${words})`;
}

function describeCommand({ body, header: { actor, from } }: Command): string {
  const subject = 'item' in body ? body.item : 'definition' in body ? body.definition : body;
  const names = Object.entries(subject).flatMap(([field, value]) =>
    ['namespace', 'instanceId', 'agent', 'name'].includes(field) ? [String(value)] : [],
  );
  const words = [body.kind, names.join('/'), actor && `by ${actor}`, from && `from ${from}`];
  return words.filter((word) => word !== '').join(' ');
}

/** Applying an entry threw. That is a bug, which every node and every restart may hit again. */
export class ApplyError extends InvariantError {
  readonly index: number;

  constructor(entry: LogEntry, cause: unknown) {
    super(
      `${describeEntry(entry)} cannot be applied: ${messageOf(cause)}. See "Entry that cannot be applied" in docs/operations/recovery.md`,
    );
    this.index = entry.index;
    this.cause = cause;
  }
}

/** The error to throw if applying `entry` threw `cause`. An entry of a newer version is no bug. */
export const applyFailure = (entry: LogEntry, cause: unknown): Error =>
  cause instanceof UnknownFormatError ? cause : new ApplyError(entry, cause);
