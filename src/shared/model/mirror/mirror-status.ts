// The names and metadata with which a mirror marks its records and publishes its status. Shared by
// the mirror, the nodes, the CLI and the console.
import { durationText } from '../../text/time-text.ts';

/** The metadata key of a mirrored record that names the mirror that registered it. */
export const MIRROR_KEY = 'rollcall.mirror';
/** The metadata key of a record from another data centre. Such a record is not mirrored again. */
export const DATACENTER_KEY = 'rollcall.datacenter';
/** The metadata key that names a mirrored record's subset, if a split in its source weights it. */
export const SUBSET_KEY = 'rollcall.subset';
/** The metadata key of a mirrored record that is a last resort in its source. */
export const LAST_RESORT_KEY = 'rollcall.last-resort';
/** The service, in the default namespace, that has one instance for each active mirror. */
export const MIRROR_SERVICE = 'rollcall-mirror';

export const LEASE_PREFIX = 'mirror:';
/**
 * The id of the instance that a mirror process registers as its lease, to become the active one.
 */
export const leaseId = (name: string): string => LEASE_PREFIX + name;

/**
 * - `syncing`: the first snapshot is being copied.
 * - `synced`: the local records were recently confirmed to be up to date with the source.
 * - `lagging`: the source responds, but the local records are behind it or it denies exports.
 * - `disconnected`: the source is unreachable, has no quorum or rejects the credentials.
 * - `stale`: the records have not been confirmed for a whole TTL, so they expire.
 */
export const MIRROR_STATES = ['syncing', 'synced', 'lagging', 'disconnected', 'stale'] as const;
export type MirrorState = (typeof MIRROR_STATES)[number];

export interface MirrorStatus {
  readonly name: string;
  /** A MirrorState, or a state of a later version. */
  readonly state: string;
  /** The kind and address of the source. */
  readonly source: string;
  /** Identifies the process that currently runs the mirror. */
  readonly process: string;
  readonly records: number;
  readonly skipped: number;
  /** How far the records are behind the source. */
  readonly lagMs: number;
  /** The current error, or else why a record is skipped; '' if there is neither. */
  readonly problem: string;
}

/** Converts the text to at most 480 ASCII characters, so that it fits in a metadata value. */
const shortened = (text: string): string =>
  text
    .replaceAll('…', '...')
    .replaceAll(/[^ -~]/g, '?')
    .replace(/^(.{477}).{4,}$/, '$1...');

export const statusMetadata = (status: MirrorStatus): Record<string, string> => ({
  state: status.state,
  source: shortened(status.source),
  process: shortened(status.process),
  records: String(status.records),
  skipped: String(status.skipped),
  lag_ms: String(Math.round(status.lagMs)),
  problem: shortened(status.problem),
});

/**
 * Decodes the status of an instance of MIRROR_SERVICE that was registered `ageMs` ago. Returns
 * undefined if the instance is not a mirror's lease. Unless the mirror is synced, `ageMs` is added
 * to its published lag, so that the mirror need not keep republishing a growing lag.
 */
export function parseStatus(
  instanceId: string,
  metadata: Readonly<Record<string, string>>,
  ageMs: number,
): MirrorStatus | undefined {
  const { state, source = '', process = '', problem = '' } = metadata;
  if (!instanceId.startsWith(LEASE_PREFIX) || instanceId.includes('@') || state === undefined) {
    return undefined;
  }
  const count = (key: string): number => Number(metadata[key]) || 0;
  return {
    name: instanceId.slice(LEASE_PREFIX.length),
    state,
    source,
    process,
    records: count('records'),
    skipped: count('skipped'),
    lagMs: count('lag_ms') + (state === 'synced' ? 0 : Math.max(0, ageMs)),
    problem,
  };
}

/** The mirror of a mirrored record or its copy, else undefined. `owner` is its MIRROR_KEY value. */
export const mirrorNameOf = (instanceId: string, owner: string | undefined): string | undefined =>
  owner !== undefined && instanceId.startsWith(`${owner}:`) ? owner : undefined;

/** For example `synced with a lag of 21 ms`. Pass undefined if no process is active. */
export function mirrorStateText(status: MirrorStatus | undefined): string {
  if (status === undefined) return 'not running';
  const { state, lagMs, problem } = status;
  const cause = state === 'synced' || problem === '' ? '' : ` (${problem})`;
  return `${state} with a lag of ${lagText(lagMs)}${cause}`;
}

export const lagText = (lagMs: number): string =>
  lagMs < 2000 ? `${Math.round(lagMs)} ms` : durationText(lagMs);
