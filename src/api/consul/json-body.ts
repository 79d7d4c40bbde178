// JSON responses of any size: built in chunks, and written without blocking the event loop.
import type { ServerResponse } from 'node:http';
import type { Steps } from '../../lib/time-slicing.ts';
import type { Clock } from '../../ports/ports.ts';

export interface JsonBody {
  readonly chunks: readonly Buffer[];
  readonly sizeBytes: number;
}

/** An encoded element of an array, or `"key":value` of an object. */
export interface Row {
  /** The sort key. */
  readonly key: string;
  readonly json: string;
}

const CHUNK_CHARACTERS = 256 * 1024;
const CHARACTERS_PER_RECORD = 1024;
/** Sorting cannot be suspended, so longer lists stay in the order of the registry. */
const MAX_SORTED_ROWS = 5000;

export function textBody(text: string): JsonBody {
  const chunk = Buffer.from(text);
  return { chunks: [chunk], sizeBytes: chunk.length };
}

export const memberRow = (key: string, value: unknown): Row => ({
  key,
  json: `${JSON.stringify(key)}:${JSON.stringify(value)}`,
});

/** Sorts the rows in place, and joins them with commas between `open` and `close`. */
export function* joinRows(open: string, rows: Row[], close: string): Steps<JsonBody> {
  if (rows.length <= MAX_SORTED_ROWS) rows.sort((a, b) => (a.key < b.key ? -1 : 1));
  const chunks: Buffer[] = [];
  let text = open;
  let separator = '';
  for (const { json } of rows) {
    text += separator + json;
    separator = ',';
    if (text.length < CHUNK_CHARACTERS) continue;
    chunks.push(Buffer.from(text));
    text = '';
    yield CHUNK_CHARACTERS / CHARACTERS_PER_RECORD;
  }
  chunks.push(Buffer.from(text + close));
  return { chunks, sizeBytes: chunks.reduce((sum, { length }) => sum + length, 0) };
}

/** Writes one chunk per event loop iteration, as fast as the client reads. */
export function writeBody(response: ServerResponse, { chunks }: JsonBody, clock: Clock): void {
  const writeFrom = (position: number): void => {
    const chunk = chunks[position];
    if (position === chunks.length - 1) return void response.end(chunk);
    response.write(chunk, (error) => {
      if (!error && !response.destroyed) clock.defer(() => writeFrom(position + 1));
    });
  };
  writeFrom(0);
}
