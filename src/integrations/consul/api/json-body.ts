// JSON responses of any size: built in chunks, and written with backpressure. The chunks of a large
// list are only weakly held, and are encoded again from its records if a client is slow to read.
import type { ServerResponse } from 'node:http';
import { defined } from '../../../shared/lib/assert.ts';
import { mapInSteps, type Steps } from '../../../shared/scheduling/time-slicing.ts';

export interface JsonBody {
  readonly chunks: readonly (Buffer | (() => Steps<Buffer>))[];
  readonly sizeBytes: number;
  /** The estimated memory that the body keeps alive while a client does not read it. */
  readonly retainedBytes: number;
  /** With both, the response starts at that node (rotation.ts). */
  readonly layout?: Layout | undefined;
  readonly near?: string | undefined;
}

/** The byte positions in a JSON array. */
interface Layout {
  /** The offset of each node's first row, by name and in order. */
  readonly nodes: Map<string, number>;
  readonly offsets: number[];
  /** The size of each chunk that is only weakly held. */
  readonly weakSizes: number[];
}

/** An encoded element of an array, or `"key":value` of an object. */
export interface Row {
  /** The sort key. */
  readonly key: string;
  readonly json: string;
}

interface PendingRow<Source> {
  readonly key: string;
  readonly json: string | Buffer | undefined;
  readonly source: Source;
}

const CHUNK_CHARACTERS = 256 * 1024;
const CHARACTERS_PER_RECORD = 1024;
/** Sorting cannot be suspended, so longer lists stay in the order of the registry. */
const MAX_SORTED_ROWS = 5000;
/** Further rows that wait for sorting are kept off the heap. */
const MAX_PENDING_CHARACTERS = 6 << 20;
const SOURCE_BYTES = 48;
const BATCH_ROWS = 16;

export function textBody(text: string): JsonBody {
  const chunk = Buffer.from(text);
  return { chunks: [chunk], sizeBytes: chunk.length, retainedBytes: chunk.length };
}

export const memberRow = (key: string, value: unknown): Row => ({
  key,
  json: `${JSON.stringify(key)}:${JSON.stringify(value)}`,
});

/**
 * Collects the rows of a list. Those of a long list are encoded as they arrive, because holding
 * them all as strings would cause long garbage collection pauses.
 */
export class Rows<Source = void> {
  readonly #encode: ((source: Source) => string) | undefined;
  readonly #pending: PendingRow<Source>[] = [];
  readonly #chunks: JsonBody['chunks'][number][] = [];
  #pendingCharacters = 0;
  /** The rows of the next chunk. */
  #text = '';
  #sources: Source[] = [];
  #count = 0;
  #chunkBytes = 0;
  #layout: Layout | undefined;
  #nextOffset = 1;

  /** `encode` must return the same JSON as was pushed with the source. Without it, all is retained. */
  constructor(encode?: (source: Source) => string) {
    this.#encode = encode;
  }

  /** Call before the first row. Each sort key must be a node's name, up to any NUL. */
  recordLayout(): void {
    this.#layout = { nodes: new Map(), offsets: [], weakSizes: [] };
  }

  get length(): number {
    return this.#count;
  }

  push({ key, json }: Row, source: Source): void {
    if (this.#pendingCharacters < MAX_PENDING_CHARACTERS) {
      this.#pendingCharacters += json.length;
      this.#pending.push({ key, json, source });
    } else {
      this.#pending.push({ key, json: this.#encode ? undefined : Buffer.from(json), source });
    }
    // The backlog shrinks in batches: without a long step, and without moving it for every row.
    if (++this.#count > MAX_SORTED_ROWS && this.#count % BATCH_ROWS === 0)
      for (const row of this.#pending.splice(0, 2 * BATCH_ROWS)) this.#append(row);
  }

  /** Joins the rows with commas between `open` and `close`. Call once. */
  *join(open: string, close: string): Steps<JsonBody> {
    const rows = this.#pending;
    if (this.#count <= MAX_SORTED_ROWS) rows.sort((a, b) => (a.key < b.key ? -1 : 1));
    for (const row of rows) {
      if (this.#append(row)) yield CHUNK_CHARACTERS / CHARACTERS_PER_RECORD;
    }
    const layout = this.#layout;
    if (this.#chunks.length === 0) return { ...textBody(open + this.#text + close), layout };
    const [head, tail] = [Buffer.from(open), Buffer.from(this.#text + close)];
    const sizeBytes = head.length + this.#chunkBytes + tail.length;
    const weakBytes = CHUNK_CHARACTERS + tail.length + SOURCE_BYTES * this.#count;
    const retainedBytes = this.#encode ? weakBytes : sizeBytes;
    return { chunks: [head, ...this.#chunks, tail], sizeBytes, retainedBytes, layout };
  }

  /** Returns whether a chunk was completed. */
  #append({ key, json, source }: PendingRow<Source>): boolean {
    const encode = this.#encode;
    if (typeof json === 'string') this.#pendingCharacters -= json.length;
    const prefix = this.#chunks.length === 0 ? '' : ',';
    this.#text += this.#sources.push(source) === 1 ? prefix : ',';
    const text = json?.toString() ?? defined(encode, 'a dropped row has an encoder')(source);
    this.#text += text;
    if (this.#layout !== undefined) {
      const { nodes, offsets } = this.#layout;
      const [node = ''] = key.split('\0', 1);
      if (!nodes.has(node)) {
        nodes.set(node, this.#nextOffset);
        offsets.push(this.#nextOffset);
      }
      this.#nextOffset += Buffer.byteLength(text) + 1;
    }
    if (this.#text.length < CHUNK_CHARACTERS) return false;
    const chunk = Buffer.from(this.#text);
    this.#chunks.push(
      encode ? weakChunk(new WeakRef(chunk), prefix, this.#sources, encode) : chunk,
    );
    this.#chunkBytes += chunk.length;
    this.#layout?.weakSizes.push(chunk.length);
    this.#text = '';
    this.#sources = [];
    return true;
  }
}

function weakChunk<Source>(
  first: WeakRef<Buffer>,
  prefix: string,
  sources: readonly Source[],
  encode: (source: Source) => string,
): () => Steps<Buffer> {
  let cached = first;
  return function* () {
    const chunk =
      cached.deref() ?? Buffer.from(prefix + (yield* mapInSteps(sources, encode)).join(','));
    cached = new WeakRef(chunk);
    return chunk;
  };
}

/** Writes one chunk at a time, as fast as the client reads. `enqueue` runs work in time slices. */
export function writeBody(
  response: ServerResponse,
  { chunks }: JsonBody,
  enqueue: (work: Steps<void>) => void,
): void {
  const [first] = chunks;
  if (chunks.length === 1 && typeof first !== 'function') return void response.end(first);
  function* write(position: number): Steps<void> {
    if (response.destroyed) return;
    const chunk = chunks[position];
    const bytes = typeof chunk === 'function' ? yield* chunk() : chunk;
    if (position === chunks.length - 1) return void response.end(bytes);
    response.write(bytes, (error) => {
      if (!error) enqueue(write(position + 1));
    });
  }
  enqueue(write(0));
}
