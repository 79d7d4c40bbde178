// The state store's key space and metadata value. Writes format 2, or format 3 once the cluster is
// above the first command level. Format 1 is still read.
import { logIndex, revision, type LogIndex } from '../../../shared/lib/ids.ts';
import { UnknownFormatError } from '../../../shared/lib/unknown-format.ts';
import type { Configuration } from '../../raft/index.ts';
import { requireKnownLevel, type RegistryMeta } from '../../registry/index.ts';
import { encodeWithCrc, decodeWithCrc } from '../checksummed-fields.ts';

/** The key of the metadata value. It sorts before every record. */
export const metaKey = '!meta';
const recordPrefix = 'r/';
/** The upper bound for scans: it sorts after every record. */
export const recordsEnd = 'r0';

export const recordKey = (key: string): string => recordPrefix + key;

/** Returns the registry key, or undefined if `key` is not a record key. */
export const registryKey = (key: string): string | undefined =>
  key.startsWith(recordPrefix) ? key.slice(recordPrefix.length) : undefined;

/** Describes the stored records, and is written in the same batch as they are. */
export interface StateMeta {
  readonly appliedIndex: LogIndex;
  readonly appliedTerm: number;
  /** Incarnation of the node that wrote it, or ''. */
  readonly owner: string;
  /** The configuration at appliedIndex. Undefined in format 1, where only the log has it. */
  readonly configuration: Configuration | undefined;
  readonly meta: RegistryMeta;
}

function fieldsOf(state: StateMeta): readonly (string | number)[] {
  const { appliedIndex, appliedTerm, owner, configuration, meta } = state;
  const { revision: storedRevision, registryTimeMs, hash, level } = meta;
  const common = [appliedIndex, appliedTerm, owner, storedRevision, registryTimeMs, hash];
  if (configuration === undefined) return [1, ...common];
  const payload = Buffer.from(configuration.payload).toString('base64');
  const all = [...common, configuration.index, payload];
  return level === undefined ? [2, ...all] : [3, ...all, level];
}

/**
 * Encoded as text, so any LevelDB tool can display it. The checksum covers the applied index, which
 * the state hash does not.
 */
export function encodeMeta(state: StateMeta): Uint8Array {
  return encodeWithCrc(fieldsOf(state));
}

/**
 * Returns undefined if the value is corrupt. The format number also covers the keys and records:
 * increase it when either changes.
 * @throws UnknownFormatError for an intact value in an unknown format
 */
export function decodeMeta(value: Uint8Array): StateMeta | undefined {
  const fields = decodeWithCrc(value);
  if (fields === undefined) return undefined;
  const [format, appliedIndex, appliedTerm, owner, storedRevision, registryTimeMs, hash] = fields;
  if (format !== 1 && format !== 2 && format !== 3) {
    throw new UnknownFormatError('the state store', `format ${String(format)}`, 'formats 1 to 3');
  }
  if (!isUint(appliedIndex) || !isUint(appliedTerm) || !isUint(storedRevision)) return undefined;
  if (typeof registryTimeMs !== 'number') return undefined;
  if (typeof owner !== 'string' || typeof hash !== 'string') return undefined;
  const configuration = format === 1 ? undefined : configurationOf(fields);
  const level = format === 3 ? levelOf(fields) : {};
  const state: StateMeta = {
    appliedIndex: logIndex(appliedIndex),
    appliedTerm,
    owner,
    configuration,
    meta: { revision: revision(storedRevision), registryTimeMs, hash, ...level },
  };
  // Re-encoding must give the same bytes, which rules out extra content.
  return Buffer.compare(encodeMeta(state), value) === 0 ? state : undefined;
}

function configurationOf(fields: readonly unknown[]): Configuration | undefined {
  const [index, payload] = fields.slice(7);
  if (!isUint(index) || typeof payload !== 'string') return undefined;
  return { index: logIndex(index), payload: new Uint8Array(Buffer.from(payload, 'base64')) };
}

function levelOf(fields: readonly unknown[]): { readonly level?: number } {
  const level = fields[9];
  return isUint(level) ? { level: requireKnownLevel(level, 'the state store') } : {};
}

function isUint(value: unknown): value is number {
  return Number.isSafeInteger(value) && Number(value) >= 0;
}
