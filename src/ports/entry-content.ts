// Decodes log entries for the state machine. Shared by the running node, startup replay and offline
// inspection of a data directory.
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
