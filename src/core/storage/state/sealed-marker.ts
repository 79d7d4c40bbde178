// The marker file that identifies the staged snapshot and records that it is sealed, which means
// complete, verified and durable. Staged data is garbage if the marker is missing or its index
// differs from the log's compaction point.
import { logIndex, type LogIndex, term, type Term } from '../../../shared/lib/ids.ts';
import { UnknownFormatError } from '../../../shared/lib/unknown-format.ts';
import type { StoredState } from '../../ports/ports.ts';
import { encodeWithCrc, decodeWithCrc } from '../checksummed-fields.ts';
import { readIfExists, type StateFiles, type StatePaths } from './state-files.ts';

export interface SealedMarker {
  readonly index: LogIndex;
  readonly term: Term;
  /** RegistryMeta.hash of the snapshot. */
  readonly hash: string;
  /** Incarnation of the node that received it. */
  readonly owner: string;
}

const FORMAT = 1;

const encode = ({ index, term: markerTerm, hash, owner }: SealedMarker): Uint8Array =>
  encodeWithCrc([FORMAT, index, markerTerm, hash, owner]);

function decode(bytes: Uint8Array, path: string): SealedMarker | undefined {
  const fields = decodeWithCrc(bytes);
  if (fields === undefined) return undefined;
  const [format, index, markerTerm, hash, owner] = fields;
  if (format !== FORMAT) {
    throw new UnknownFormatError(path, `format ${String(format)}`, `format ${FORMAT}`);
  }
  if (!Number.isSafeInteger(index) || !Number.isSafeInteger(markerTerm)) return undefined;
  if (Number(index) < 0 || Number(markerTerm) < 0) return undefined;
  if (typeof hash !== 'string' || typeof owner !== 'string') return undefined;
  const marker = { index: logIndex(Number(index)), term: term(Number(markerTerm)), hash, owner };
  // Re-encoding must give the same bytes, which rules out extra content.
  return Buffer.compare(encode(marker), bytes) === 0 ? marker : undefined;
}

/**
 * Returns undefined if the marker is missing or corrupt.
 * @throws UnknownFormatError
 */
export async function readMarker(paths: StatePaths): Promise<SealedMarker | undefined> {
  const bytes = await readIfExists(paths.marker);
  return bytes === undefined ? undefined : decode(bytes, paths.marker);
}

/**
 * Describes how the staged snapshot differs from the marker, or returns undefined if they match.
 * Even an intact snapshot owned by this node can differ, if it was replaced with an older copy.
 */
export function markerMismatch(
  { index, term: markerTerm, hash }: Omit<SealedMarker, 'owner'>,
  { appliedIndex, appliedTerm, meta }: Pick<StoredState, 'appliedIndex' | 'appliedTerm' | 'meta'>,
): string | undefined {
  if (appliedIndex === index && appliedTerm === markerTerm && meta.hash === hash) return undefined;
  const found = `the received snapshot ends at entry ${appliedIndex}, term ${appliedTerm}, hash ${meta.hash}`;
  return `${found}, but the sealed marker expects entry ${index}, term ${markerTerm}, hash ${hash}`;
}

/** Atomic, and durable when it resolves. */
export async function writeMarker(
  files: StateFiles,
  paths: StatePaths,
  marker: SealedMarker,
): Promise<void> {
  const temporary = `${paths.marker}.tmp`;
  await files.remove(temporary);
  await files.write(temporary, encode(marker));
  await files.rename(temporary, paths.marker);
  await files.syncDirectory(paths.parent);
}

/** The staged snapshot may be changed or removed once this resolves. */
export async function removeMarker(files: StateFiles, paths: StatePaths): Promise<void> {
  await files.remove(paths.marker);
  await files.syncDirectory(paths.parent);
}
