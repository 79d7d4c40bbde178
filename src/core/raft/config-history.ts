// The configurations in the log, oldest first (dissertation 4.1). The current membership is always
// the last one. The list is derived from the compaction point and the log, so a configuration
// disappears if its entry is truncated.
import { assert } from '../../shared/lib/assert.ts';
import type { LogIndex, NodeId } from '../../shared/lib/ids.ts';
import type { Configuration, LogEntry, Membership } from './types.ts';

/** A configuration and its decoded membership. */
export interface DecodedConfig {
  readonly configuration: Configuration;
  readonly membership: Membership;
}

/** The configuration at the compaction point, followed by those of later entries in order. */
export type ConfigHistory = readonly [DecodedConfig, ...DecodedConfig[]];

export type DecodeMembership = (payload: Uint8Array) => Membership;

const EMPTY_MEMBERSHIP: Membership = { voters: [], learners: [] };

export function createHistory(
  decodeMembership: DecodeMembership,
  base: Configuration,
  after: readonly Configuration[],
): ConfigHistory {
  let history: ConfigHistory = [decode(decodeMembership, base)];
  for (const configuration of after)
    history = appendHistory(decodeMembership, history, configuration);
  return history;
}

/** Returns the configuration in a `bootstrap` or `membership` entry, otherwise undefined. */
export function configurationOf(entry: LogEntry): Configuration | undefined {
  if (entry.kind !== 'bootstrap' && entry.kind !== 'membership') return undefined;
  return { index: entry.index, payload: entry.payload };
}

export function appendHistory(
  decodeMembership: DecodeMembership,
  history: ConfigHistory,
  configuration: Configuration,
): ConfigHistory {
  assert(
    configuration.index > latestConfig(history).configuration.index,
    'config indexes increase',
  );
  return [...history, decode(decodeMembership, configuration)];
}

/** Returns the history after the log is truncated to `after`. */
export function truncateHistory(history: ConfigHistory, after: LogIndex): ConfigHistory {
  const [base, ...rest] = history;
  return [base, ...rest.filter(({ configuration }) => configuration.index <= after)];
}

/** Returns the history after the log is compacted to `index`. */
export function compactHistory(history: ConfigHistory, index: LogIndex): ConfigHistory {
  const compacted = history.filter(({ configuration }) => configuration.index <= index);
  const retained = history.filter(({ configuration }) => configuration.index > index);
  return [compacted.at(-1) ?? history[0], ...retained];
}

export function latestConfig(history: ConfigHistory): DecodedConfig {
  return history.at(-1) ?? history[0];
}

function decode(decodeMembership: DecodeMembership, configuration: Configuration): DecodedConfig {
  // An empty payload means that the node does not know of a cluster yet.
  if (configuration.payload.length === 0) return { configuration, membership: EMPTY_MEMBERSHIP };
  const membership = decodeMembership(configuration.payload);
  const { voters, learners } = membership;
  assert(voters.length > 0, 'a configuration has at least one voter');
  assert(isAscending(voters) && isAscending(learners), 'member ids are unique and sorted');
  assert(!learners.some((one) => voters.includes(one)), 'voters and learners are disjoint');
  return { configuration, membership };
}

export function isAscending(ids: readonly NodeId[]): boolean {
  return ids.every((id, at) => at === 0 || (ids[at - 1] ?? id) < id);
}
