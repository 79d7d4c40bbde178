// The allowed outcomes of each damage. See docs/operations/recovery.md and docs/design/storage.md
// for the reasons.
import type { DamageKind } from './damages.ts';
import { disposable, type Ending } from './ending.ts';
import type { LogKind } from './fixture.ts';
import type { FileClass } from './file-classes.ts';

/** For a corrupt or missing log, when another member can readmit the node. */
const logLost: readonly Ending[] = ['taken-back'];

/** The source from which an unusable state is rebuilt. */
const rebuilt = (logs: LogKind): Ending => (logs === 'uncompacted' ? 'from-log' : 'from-peer');

/**
 * For damage that shortens the active segment. A log cut at a frame boundary looks like one that
 * was never longer, and the other nodes have the missing entries (docs/design/storage.md).
 */
const tailMissing: readonly Ending[] = ['unharmed', 'cut', 'from-peer', ...logLost];

/** Returns the acceptable outcomes. */
export function expected(kind: FileClass, damage: DamageKind, logs: LogKind): readonly Ending[] {
  if (disposable.has(kind)) return ['unharmed'];
  const rebuild = rebuilt(logs);
  switch (kind) {
    case 'identity':
      // Intact, but belongs to another node.
      if (damage === 'other') return [14];
      // The old identity lacks the cluster id, which the log still has.
      return damage === 'old' ? ['unharmed'] : [11];
    case 'wal-directory':
      return logLost;
    case 'segment-oldest':
      return logLost;
    case 'segment-written':
      return damage === 'zero' || damage === 'old' ? tailMissing : logLost;
    case 'segment-spare':
      // It has no entries yet, so only invalid content counts as corruption.
      return damage === 'delete' ? ['unharmed'] : logLost;
    case 'state-table':
      // Some bits of a table, such as padding, are unused.
      return damage === 'flip' ? [rebuild, 'unharmed'] : [rebuild];
    case 'state-current':
      return [rebuild];
    case 'state-directory':
      // An intact older state is valid, as is an empty one, because a complete log has the rest.
      // Another node's state is never valid.
      return damage === 'other' ? [rebuild] : [rebuild, 'unharmed'];
    case 'state-log':
    case 'state-manifest':
      // LevelDB drops everything after the corruption, which leaves an older state.
      return [rebuild, 'unharmed'];
    case 'staged':
    case 'sealed-marker':
    case 'sealed-directory':
      // The existing state is older than the start of the log, so a new snapshot is needed.
      return ['from-peer'];
    case 'sealed-content':
      return damage === 'flip' ? ['from-peer', 'unharmed'] : ['from-peer'];
    case 'lock':
    case 'disk-mark':
    case 'segment-preparing':
    case 'state-lock':
    case 'state-info':
    case 'former-state':
      return ['unharmed'];
  }
}
