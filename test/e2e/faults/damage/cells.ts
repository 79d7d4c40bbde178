// The cells of the damage matrix, and their selection for a run.
import { type DamageKind, damageKinds } from './damages.ts';
import { type LogKind, logKinds } from './fixture.ts';
import { type FileClass, fileClasses } from './file-classes.ts';

/** The node's role when it is killed. `away`: a second node is also down and returns later. */
export const roles = ['follower', 'leader', 'away'] as const;
export type Role = (typeof roles)[number];

export interface Cell {
  readonly file: FileClass;
  readonly damage: DamageKind;
  readonly role: Role;
  readonly logs: LogKind;
}

export interface CellFilter {
  readonly only?: readonly FileClass[] | undefined;
  readonly damage?: readonly DamageKind[] | undefined;
  readonly role?: readonly Role[] | undefined;
  readonly logs?: readonly LogKind[] | undefined;
}

const wholeDirectory: readonly DamageKind[] = ['delete', 'old', 'other'];

/** A socket has no content, and directories are damaged as a whole. */
const limitedDamages: Partial<Record<FileClass, readonly DamageKind[]>> = {
  lock: ['delete', 'other'],
  'wal-directory': wholeDirectory,
  'state-directory': wholeDirectory,
  'sealed-directory': wholeDirectory,
};

const stateClasses: ReadonlySet<FileClass> = new Set<FileClass>([
  'state-log',
  'state-table',
  'state-manifest',
  'state-current',
  'state-directory',
]);
const snapshotFiles: ReadonlySet<FileClass> = new Set<FileClass>([
  'staged',
  'sealed-marker',
  'sealed-content',
  'sealed-directory',
  'former-state',
]);

/** State damage depends on the log kind, and snapshots need a compacted log. Others alternate. */
function logsOf(file: FileClass, index: number): readonly LogKind[] {
  if (stateClasses.has(file)) return logKinds;
  return [snapshotFiles.has(file) || index % 2 === 1 ? 'compacted' : 'uncompacted'];
}

/** Only followers receive snapshots. */
const rolesOf = (file: FileClass): readonly Role[] =>
  snapshotFiles.has(file) ? ['follower', 'away'] : roles;

const has = <T>(chosen: readonly T[] | undefined, one: T): boolean =>
  chosen === undefined || chosen.includes(one);

function everyCell(): readonly Cell[] {
  let index = 0;
  return fileClasses.flatMap((file) =>
    (limitedDamages[file] ?? damageKinds).flatMap((damage) =>
      rolesOf(file).flatMap((role) =>
        logsOf(file, index++).map((logs): Cell => ({ file, damage, role, logs })),
      ),
    ),
  );
}

/** The selected cells of `cells`, which defaults to the whole matrix. */
export const cellsOf = (filter: CellFilter, cells = everyCell()): readonly Cell[] =>
  cells.filter(
    ({ file, damage, role, logs }) =>
      has(filter.only, file) &&
      has(filter.damage, damage) &&
      has(filter.role, role) &&
      has(filter.logs, logs),
  );

// Balanced so that both clusters finish together; snapshot cells take longer.
const quick: readonly (readonly [FileClass, DamageKind, Role, LogKind])[] = [
  ['identity', 'flip', 'leader', 'uncompacted'],
  ['lock', 'other', 'follower', 'uncompacted'],
  ['disk-mark', 'zero', 'follower', 'uncompacted'],
  ['segment-oldest', 'flip', 'follower', 'uncompacted'],
  ['segment-written', 'truncate', 'leader', 'uncompacted'],
  ['segment-spare', 'flip', 'follower', 'uncompacted'],
  ['segment-preparing', 'delete', 'follower', 'uncompacted'],
  ['state-log', 'flip', 'leader', 'uncompacted'],
  ['state-table', 'delete', 'follower', 'uncompacted'],
  ['state-directory', 'old', 'follower', 'uncompacted'],
  ['state-current', 'empty', 'follower', 'uncompacted'],
  ['state-lock', 'delete', 'follower', 'uncompacted'],
  ['state-info', 'empty', 'follower', 'uncompacted'],
  ['wal-directory', 'delete', 'follower', 'compacted'],
  ['state-table', 'other', 'away', 'compacted'],
  ['state-manifest', 'zero', 'follower', 'compacted'],
  ['staged', 'truncate', 'follower', 'compacted'],
  ['sealed-marker', 'flip', 'follower', 'compacted'],
  ['sealed-content', 'other', 'follower', 'compacted'],
  ['sealed-directory', 'old', 'follower', 'compacted'],
  ['former-state', 'empty', 'follower', 'compacted'],
];

/** Covers every kind of file, damage, role and log, for the routine checks. */
export const quickCells: readonly Cell[] = quick.map(([file, damage, role, logs]) => ({
  file,
  damage,
  role,
  logs,
}));

export const nameOfCell = ({ file, damage, role, logs }: Cell): string =>
  `${file} ${damage} ${role} ${logs}`;

export const replayLine = ({ file, damage, role, logs }: Cell, seed: number): string =>
  `npm run suite -- damage --only ${file} --damage ${damage} --role ${role} --log ${logs} --seed ${seed}`;

/** A cell's seed does not depend on the cells that ran before it. */
export function seedOf(cell: Cell, seed: number): number {
  let hash = 2166136261 ^ seed;
  for (const letter of nameOfCell(cell)) hash = Math.imul(hash ^ letter.charCodeAt(0), 16777619);
  return hash >>> 0;
}
