// The human-readable identity file of a data directory, written atomically through a temporary
// file. Any change to it, even in whitespace, counts as corruption.
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { errorCode } from '../../../shared/lib/errors.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { nodeId as toNodeId } from '../../../shared/lib/ids.ts';
import { UnknownFormatError } from '../../../shared/lib/unknown-format.ts';
import type { LostLog } from '../../ports/peer-protocol.ts';
import { DataDirError, DiskError, resourceErrorOf, replaceAdvice } from '../errors.ts';
import { checksumOf } from '../checksummed-fields.ts';
import { type StateFiles, stateFiles } from '../state/state-files.ts';

export interface Identity {
  /**
   * 2 if `replaces` is set, so that older versions reject the format instead of starting as a new
   * node.
   */
  readonly formatVersion: 1 | 2;
  readonly nodeId: string;
  readonly clusterId: string;
  /**
   * 32 random hex digits, generated with the directory. A node that returns with an empty disk has
   * a new incarnation.
   */
  readonly incarnation: string;
  /** Hex; '' until the bootstrap entry of the log is durable. */
  readonly clusterUuid: string;
  /**
   * Set after the log was lost (docs/design/storage.md), until the node's new log lists the node as
   * a member of the same cluster again.
   */
  readonly replaces?: FormerIdentity;
}

interface FormerIdentity extends LostLog {
  /**
   * True once the former incarnation's files are quarantined. No new log or state may be opened in
   * the directory until then.
   */
  readonly setAside: boolean;
}

export const IDENTITY_FILE = 'identity.json';

const withChecksum = (fields: object): string =>
  `${JSON.stringify({ ...fields, checksum: checksumOf(fields) }, undefined, 2)}\n`;

function encodeIdentity(identity: Identity): string {
  const { formatVersion, nodeId, clusterId, incarnation, clusterUuid, replaces } = identity;
  const fields = { formatVersion, nodeId, clusterId, incarnation, clusterUuid };
  if (replaces === undefined) return withChecksum(fields);
  const { incarnations, clusterUuid: cluster, members, found, setAside } = replaces;
  const rows = members.map((member) => [member.nodeId, member.peerAddress]);
  return withChecksum({
    ...fields,
    replaces: { incarnations, clusterUuid: cluster, members: rows, found, setAside },
  });
}

function decodeIdentity(text: string, path: string): Identity {
  const { checksum: _, ...content } = JSON.parse(text) as Readonly<Record<string, unknown>>;
  if (withChecksum(content) !== text) throw new Error('it does not match its checksum');
  const fields = new Map<string, unknown>(Object.entries(content));
  const stringField = (name: string, pattern: RegExp): string => {
    const value = fields.get(name);
    if (typeof value === 'string' && pattern.test(value)) return value;
    throw new Error(`its ${name} is invalid`);
  };
  const format = fields.get('formatVersion');
  if (format !== 1 && format !== 2) {
    throw new UnknownFormatError(path, `format ${String(format)}`, 'formats 1 and 2');
  }
  const identity: Identity = {
    formatVersion: format,
    nodeId: stringField('nodeId', /./),
    clusterId: stringField('clusterId', /./),
    incarnation: stringField('incarnation', /^[0-9a-f]{32}$/),
    clusterUuid: stringField('clusterUuid', /^[0-9a-f]*$/),
    ...(format === 2 ? { replaces: parseReplaces(fields.get('replaces')) } : {}),
  };
  // Re-encoding must give the same text, which rules out unknown fields.
  if (encodeIdentity(identity) !== text) throw new Error('it has unexpected fields');
  return identity;
}

/** Malformed input either throws here or fails the re-encoding check. */
function parseReplaces(value: unknown): FormerIdentity {
  const { incarnations, clusterUuid, members, found, setAside } = (value ?? {}) as Record<
    string,
    unknown
  >;
  const isValid =
    Array.isArray(incarnations) &&
    incarnations.length > 0 &&
    Array.isArray(members) &&
    members.every((row) => Array.isArray(row) && row.length === 2) &&
    typeof setAside === 'boolean';
  if (!isValid) throw new Error('its replaces field is invalid');
  return {
    incarnations: incarnations.map(String),
    clusterUuid: String(clusterUuid),
    members: members.map(([id, peerAddress]: unknown[]) => ({
      nodeId: toNodeId(String(id)),
      peerAddress: String(peerAddress),
    })),
    found: String(found),
    setAside,
  };
}

/**
 * Returns undefined if there is no identity file.
 * @throws DataDirError (exit code 11) if it is corrupt; DiskError on a resource or permission
 * error.
 * @throws UnknownFormatError (exit code 14)
 */
export async function readIdentity(directory: string): Promise<Identity | undefined> {
  const path = join(directory, IDENTITY_FILE);
  let text: string;
  try {
    text = await readFile(path, 'utf8');
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return undefined;
    if (resourceErrorOf(error) !== undefined) throw new DiskError(`Reading ${path}`, error);
    throw new DataDirError(EXIT.damagedData, `${path} cannot be read`, error);
  }
  try {
    return decodeIdentity(text, path);
  } catch (error) {
    if (error instanceof UnknownFormatError) throw error;
    throw new DataDirError(
      EXIT.damagedData,
      `${path} is corrupt, so the node's identity is unknown: restore that file. ` + replaceAdvice,
      error,
    );
  }
}

/** Replaces the identity; durable when it resolves. */
export async function writeIdentity(
  directory: string,
  identity: Identity,
  files: StateFiles = stateFiles,
): Promise<void> {
  const path = join(directory, IDENTITY_FILE);
  const temporary = `${path}.tmp`;
  await files.remove(temporary);
  await files.write(temporary, Buffer.from(encodeIdentity(identity)));
  await files.rename(temporary, path);
  await files.syncDirectory(directory);
}
