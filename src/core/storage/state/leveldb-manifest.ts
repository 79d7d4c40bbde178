// Reads the numbers of the tables from the version edits in LevelDB's manifest (db/version_edit.cc).
import { BlockError, Cursor } from './leveldb-blocks.ts';

const NEW_FILE = 7;

/** The fields after each tag: `n` is a varint, and `s` a string with its length. */
const FIELDS: Readonly<Record<number, string>> = {
  1: 's',
  2: 'n',
  3: 'n',
  4: 'n',
  5: 'ns',
  6: 'nn',
  [NEW_FILE]: 'nnnss',
  9: 'n',
};

/** The tables that the edits have ever added. The last edit may be incomplete. */
export function addedTables(edits: Buffer): readonly number[] {
  const cursor = new Cursor(edits);
  const tables: number[] = [];
  try {
    while (!cursor.done) {
      const tag = cursor.varint();
      const [, number] = Array.from(FIELDS[tag] ?? '', (field) =>
        field === 'n' ? cursor.varint() : cursor.take(cursor.varint()).length,
      );
      if (tag === NEW_FILE && number !== undefined) tables.push(number);
    }
  } catch (error) {
    if (!(error instanceof BlockError)) throw error;
  }
  return tables;
}
