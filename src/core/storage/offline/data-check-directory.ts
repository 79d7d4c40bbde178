// The directory checks of `rollcall check-data`: files other than the log and state, the identity,
// and any quarantined log (docs/design/storage.md).
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { UnknownFormatError } from '../../../shared/lib/unknown-format.ts';
import { findingAdder, advice, type Finding } from './data-finding.ts';
import { FAILURE_MARKER } from '../data-dir/disk-failure-marker.ts';
import { NEW_EPOCH_DIR } from '../data-dir/epoch-directory.ts';
import { DataDirError } from '../errors.ts';
import { type Identity, IDENTITY_FILE, readIdentity } from '../data-dir/identity.ts';
import { QUARANTINE_DIR, isMovedByHand } from '../data-dir/lost-log.ts';
import { isQuarantineName } from '../state/quarantine.ts';

// `rollcall dev` writes node.log into the data directory.
const KNOWN_NAMES =
  /^(identity\.json(\.tmp)?|node\.log(\.1)?|disk-error\.json|wal|state(\.incoming|\.sealed|\.sealed\.tmp|\.old)?|damaged-log|former-.*|epoch\.new)$/;

/** Reports what the file names in the data directory reveal, such as an interrupted restore. */
export function checkNames(names: readonly string[], findings: Finding[]): void {
  const add = findingAdder(findings, 'directory');
  if (names.includes(NEW_EPOCH_DIR) && names.includes(IDENTITY_FILE)) {
    add(
      'note',
      'A `rollcall recover` was interrupted before it changed anything, and left epoch.new behind.',
    );
  } else if (names.includes(NEW_EPOCH_DIR)) {
    add(
      'damaged',
      'A `rollcall recover` or `rollcall snapshot restore` was interrupted here.',
      'Run the same command again to resume it.',
    );
  }
  if (names.includes(FAILURE_MARKER)) {
    add(
      'note',
      'The node exited after a failed disk write, sync or read. Its next start verifies all data and removes the failure marker.',
    );
  }
  const foreign = names.filter(
    (name) => name.startsWith('state.foreign') && isQuarantineName(name),
  );
  for (const name of foreign) {
    const text = `${name} is intact but belongs to another node: it was found in place of this node's state.`;
    add('note', text, 'Move it to where it belongs, or out of the data directory.');
  }
  const unexpected = names
    .filter((name) => !KNOWN_NAMES.test(name) && !isQuarantineName(name))
    .toSorted();
  if (unexpected.length > 0) {
    add('note', `Ignored files that Rollcall did not create: ${unexpected.join(', ')}.`);
  }
}

/** Returns undefined if the identity is missing or corrupt. */
export async function checkIdentity(
  directory: string,
  names: readonly string[],
  findings: Finding[],
): Promise<Identity | undefined> {
  const add = findingAdder(findings, 'identity');
  let identity: Identity | undefined;
  try {
    identity = await readIdentity(directory);
  } catch (error) {
    if (error instanceof UnknownFormatError)
      add('later', `${error.message}.`, advice.useNewerVersion);
    else if (!(error instanceof DataDirError)) throw error;
    else add('damaged', `${join(directory, IDENTITY_FILE)} is corrupt.`, advice.replaceNode);
    return undefined;
  }
  if (identity === undefined) {
    const text = "There is data, but no identity.json: the node's identity is unknown.";
    const hasData = names.some((name) => /^(wal|state|damaged-log)/.test(name));
    if (hasData) add('damaged', text, advice.replaceNode);
    return undefined;
  }
  const { nodeId, clusterId, clusterUuid, incarnation } = identity;
  const joinStatus = identity.replaces === undefined ? 'has not joined' : 'has not rejoined';
  const cluster =
    clusterUuid === ''
      ? `${joinStatus} cluster ${clusterId} yet`
      : `belongs to cluster ${clusterId} (${clusterUuid})`;
  add('sound', `This is node ${nodeId}, incarnation ${incarnation}, and ${cluster}.`);
  return identity;
}

const inspectAdvice = (quarantine: string): string =>
  `Do not delete damaged-log; \`rollcall check-data --data-dir ${quarantine}\` shows its contents.`;
const rejoinAdvice =
  'Start the node while the other members form a majority: it copies their data, and ' +
  'removes damaged-log once it is a voter again. If the disks were merely unmounted, or the ' +
  'others no longer form a majority, see ' +
  '"Temporary loss of all logs" in docs/operations/recovery.md first.';
const promotionAdvice =
  'Start the node while the other members form a majority: it removes damaged-log once it is a voter again.';

/**
 * Reports a quarantined log and whether the node has rejoined. Returns true if files of
 * damaged-log/ were moved by hand, in which case startup refuses to quarantine another log.
 */
export async function checkQuarantine(
  directory: string,
  names: readonly string[],
  identity: Identity | undefined,
  findings: Finding[],
): Promise<boolean> {
  const add = findingAdder(findings, 'directory');
  const quarantine = join(directory, QUARANTINE_DIR);
  const lostLog = identity?.replaces;
  if (lostLog !== undefined && !lostLog.setAside) {
    const text = `This node was interrupted while quarantining its log: the remaining files belong to its former incarnation and were not read. The log was quarantined because: ${lostLog.found}.`;
    add('note', text, 'Nothing to do: the next start moves them into damaged-log and continues.');
    return false;
  }
  if (!names.includes(QUARANTINE_DIR)) return false;
  const inside = await readdir(quarantine);
  const hasIdentity = inside.includes(IDENTITY_FILE);
  const isIdentityCopied =
    hasIdentity && identity !== undefined && (await hasSameIncarnation(identity, quarantine));
  if (lostLog !== undefined && !isIdentityCopied) {
    const text = `This node quarantined its log and state in damaged-log, and is rejoining the cluster. The log was quarantined because: ${lostLog.found}.`;
    add('note', text, `${rejoinAdvice} ${inspectAdvice(quarantine)}`);
    return false;
  }
  if (hasIdentity && !isIdentityCopied) {
    const text =
      'A quarantined log is kept in damaged-log, which has its own identity.json and can be inspected like a data directory.';
    add('note', text, `${promotionAdvice} ${inspectAdvice(quarantine)}`);
    return false;
  }
  if (!isMovedByHand(inside)) {
    const text = 'damaged-log is left over from an incomplete quarantine or cleanup.';
    add('note', text, 'Nothing to do: the next start recreates or removes it.');
    return false;
  }
  const text = isIdentityCopied
    ? 'damaged-log holds a log whose identity.json was copied out of it by hand.'
    : 'damaged-log holds a log without its identity.json, which was moved by hand.';
  add(
    'note',
    text,
    'Do not delete it: see "Temporary loss of all logs" in docs/operations/recovery.md.',
  );
  return true;
}

/** True if `quarantine` belongs to the same incarnation. */
async function hasSameIncarnation({ incarnation }: Identity, quarantine: string): Promise<boolean> {
  const inside = await readIdentity(quarantine).catch(() => undefined);
  return inside?.incarnation === incarnation;
}
