// Classifies every file in a node's data directory. An unclassified name fails the run, so each new
// file needs an entry here that defines what its loss means.

/** The targets of damage: one file of a class, or a whole directory. */
export const fileClasses = [
  'identity',
  'lock',
  'disk-mark',
  'segment-oldest',
  'segment-written',
  'segment-spare',
  'segment-preparing',
  'wal-directory',
  'state-log',
  'state-table',
  'state-manifest',
  'state-current',
  'state-lock',
  'state-info',
  'state-directory',
  'staged',
  'sealed-marker',
  'sealed-content',
  'sealed-directory',
  'former-state',
] as const;
export type FileClass = (typeof fileClasses)[number];

/** `passing`: a temporary file that is never needed. `segment`: classified further by content. */
type PathClass = FileClass | 'segment' | 'passing';

const leveldb: readonly (readonly [RegExp, FileClass])[] = [
  [/^\d{6,}\.log$/, 'state-log'],
  [/^\d{6,}\.(ldb|sst)$/, 'state-table'],
  [/^MANIFEST-\d{6,}$/, 'state-manifest'],
  [/^CURRENT$/, 'state-current'],
  [/^LOCK$/, 'state-lock'],
  [/^LOG(\.old)?$/, 'state-info'],
];

function classifyState(name: string): PathClass | undefined {
  if (/^\d{6,}\.dbtmp$/.test(name)) return 'passing';
  return leveldb.find(([pattern]) => pattern.test(name))?.[1];
}

/** `path` is relative to the data directory. */
export function classify(path: string): PathClass | undefined {
  const [top = '', name, ...deeper] = path.split('/');
  // The quarantined log, kept until the node is readmitted.
  if (top === 'damaged-log' && name !== undefined) return 'passing';
  // A quarantined state, which is read only by a start that finds no other state.
  if (/^state\.(doubted|foreign)(-\d)?$/.test(top) && name !== undefined) return 'passing';
  if (deeper.length > 0) return undefined;
  if (name === undefined) {
    if (top === 'identity.json') return 'identity';
    if (/^lock-[0-9a-f]{16}\.sock$/.test(top)) return 'lock';
    if (top === 'disk-error.json') return 'disk-mark';
    if (top === 'state.sealed') return 'sealed-marker';
    if (/^(?:identity\.json\.tmp|state\.sealed\.tmp|access-proof)$/.test(top)) return 'passing';
    return undefined;
  }
  switch (top) {
    case 'wal':
      if (/^\d{10}\.wal$/.test(name)) return 'segment';
      return /^\d{10}\.wal\.preparing$/.test(name) ? 'segment-preparing' : undefined;
    case 'state':
      return classifyState(name);
    case 'state.incoming':
      return classifyState(name) === undefined ? undefined : 'staged';
    case 'state.old':
      return classifyState(name) === undefined ? undefined : 'former-state';
    default:
      return undefined;
  }
}

/** Throws for an unclassified name. */
export function checkKnown(paths: readonly string[]): void {
  const unknown = paths.filter((path) => classify(path) === undefined);
  if (unknown.length === 0) return;
  throw new Error(
    `unclassified files in a data directory: ${unknown.join(', ')}; add them to test/e2e/faults/damage/file-classes.ts and expectations.ts`,
  );
}
