// The kinds of damage, each a transformation of one file's content at a seeded position.
import type { Random } from '../../../../src/shared/lib/random.ts';
import type { StoredFile } from './stored-file.ts';

export const damageKinds = ['flip', 'truncate', 'empty', 'delete', 'zero', 'old', 'other'] as const;
export type DamageKind = (typeof damageKinds)[number];

/** `void`: the damage is not applicable, for example because the old copy is identical. */
export type Damaged =
  | { readonly kind: 'content'; readonly file: StoredFile; readonly what: string }
  | { readonly kind: 'gone'; readonly what: string }
  | { readonly kind: 'void'; readonly why: string };

export interface Donors {
  /** An earlier copy of this node's file of the same class. */
  readonly old: StoredFile | undefined;
  readonly other: StoredFile | undefined;
}

const pageBytes = 4096;
/** The range within which a bit is flipped in an all-zero file. */
const zeroFlipRange = 1 << 20;

function flip({ used, size }: StoredFile, random: Random): Damaged {
  const range = used.length > 0 ? used.length : Math.min(size, zeroFlipRange);
  if (range <= 0) return { kind: 'void', why: 'the file is empty' };
  const at = random.integer(0, range);
  const bit = random.integer(0, 8);
  const bytes = Buffer.alloc(Math.max(used.length, at + 1));
  used.copy(bytes);
  bytes[at] = (bytes[at] ?? 0) ^ (1 << bit);
  return { kind: 'content', file: { used: bytes, size }, what: `bit ${bit} of byte ${at} flipped` };
}

function truncate({ used, size }: StoredFile, random: Random): Damaged {
  const range = used.length > 1 ? used.length : size;
  if (range <= 1) return { kind: 'void', why: 'the file is too short to truncate' };
  const length = random.integer(1, range);
  const kept = used.subarray(0, length);
  return { kind: 'content', file: { used: kept, size: length }, what: `cut to ${length} bytes` };
}

function zero({ used, size }: StoredFile, random: Random): Damaged {
  if (used.length === 0) return { kind: 'void', why: 'the file is all zeros' };
  const pages = Math.ceil(used.length / pageBytes);
  const first = random.integer(0, pages);
  // Pages of a sparse file may be zero already.
  for (let step = 0; step < pages; step++) {
    const from = ((first + step) % pages) * pageBytes;
    const to = Math.min(from + pageBytes, used.length);
    if (used.subarray(from, to).every((byte) => byte === 0)) continue;
    const bytes = Buffer.from(used);
    bytes.fill(0, from, to);
    return { kind: 'content', file: { used: bytes, size }, what: `bytes ${from} to ${to} zeroed` };
  }
  return { kind: 'void', why: 'the file is all zeros' };
}

function swap(file: StoredFile, donor: StoredFile | undefined, label: string): Damaged {
  if (donor === undefined) return { kind: 'void', why: `there is no ${label} copy` };
  if (donor.size === file.size && donor.used.equals(file.used)) {
    return { kind: 'void', why: `the ${label} copy is the same` };
  }
  return { kind: 'content', file: donor, what: `replaced by the ${label} copy` };
}

export function damageFile(
  kind: DamageKind,
  file: StoredFile,
  random: Random,
  donors: Donors,
): Damaged {
  switch (kind) {
    case 'flip':
      return flip(file, random);
    case 'truncate':
      return truncate(file, random);
    case 'empty':
      if (file.size === 0) return { kind: 'void', why: 'the file is empty' };
      return { kind: 'content', file: { used: Buffer.alloc(0), size: 0 }, what: 'emptied' };
    case 'delete':
      return { kind: 'gone', what: 'deleted' };
    case 'zero':
      return zero(file, random);
    case 'old':
      return swap(file, donors.old, 'old');
    case 'other':
      return swap(file, donors.other, "other node's");
  }
}
