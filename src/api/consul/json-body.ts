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

/**
 * Collects the rows of a list. Those of a long list are encoded as they arrive, because holding
 * them all as strings would cause long garbage collection pauses.
 */
export class Rows {
  readonly #pending: Row[] = [];
  readonly #chunks: Buffer[] = [];
  #text = '';
  #count = 0;
  #appended = 0;

  get length(): number {
    return this.#count;
  }

  push(row: Row): void {
    this.#count++;
    this.#pending.push(row);
    if (this.#count <= MAX_SORTED_ROWS) return;
    // Two per call, so that the backlog shrinks without a long step.
    for (const { json } of this.#pending.splice(0, 2)) this.#append(json);
  }

  /** Joins the rows with commas between `open` and `close`. Call once. */
  *join(open: string, close: string): Steps<JsonBody> {
    const rows = this.#pending;
    if (this.#count <= MAX_SORTED_ROWS) rows.sort((a, b) => (a.key < b.key ? -1 : 1));
    const head = this.#appended === 0 ? [] : [Buffer.from(open)];
    if (this.#appended === 0) this.#text = open;
    for (const { json } of rows) {
      if (this.#append(json)) yield CHUNK_CHARACTERS / CHARACTERS_PER_RECORD;
    }
    const chunks = [...head, ...this.#chunks, Buffer.from(this.#text + close)];
    return { chunks, sizeBytes: chunks.reduce((sum, { length }) => sum + length, 0) };
  }

  /** Returns whether a chunk was completed. */
  #append(json: string): boolean {
    this.#text += this.#appended++ === 0 ? json : `,${json}`;
    if (this.#text.length < CHUNK_CHARACTERS) return false;
    this.#chunks.push(Buffer.from(this.#text));
    this.#text = '';
    return true;
  }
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
