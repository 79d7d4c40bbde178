// Streams a history file, which may be too large for one string. Invalid events are rejected, so
// that a corrupt history cannot pass as an uneventful one. A partial last line, as left by a killed
// process, is skipped and reported.
import { createReadStream } from 'node:fs';
import { z } from 'zod';
import type { ClientEvent } from './event.ts';

const outcome = z.enum(['acknowledged', 'rejected', 'unknown']);
const atMs = z.number().nonnegative();
const revision = z.int().nonnegative();
const pairs = z.array(z.tuple([z.string(), z.string()]));

const effect = z.discriminatedUnion('kind', [
  z.strictObject({
    kind: z.literal('put'),
    mark: z.string(),
    lifecycle: z.string(),
    mayExpire: z.boolean(),
  }),
  z.strictObject({
    kind: z.literal('remove'),
    // JSON omits undefined values.
    existed: z.boolean().optional(),
  }),
  z.strictObject({ kind: z.literal('lifecycle'), lifecycle: z.string() }),
  z.strictObject({ kind: z.literal('maintenance'), on: z.boolean() }),
]);

const write = z.strictObject({
  kind: z.enum(['register', 'deregister', 'setStatus']),
  instanceId: z.string(),
  mark: z.string(),
  invokedAtMs: atMs,
  returnedAtMs: atMs,
  outcome,
  revision,
  changed: z.boolean(),
  generation: z.exactOptional(revision),
  ttlMs: z.exactOptional(z.number().nonnegative()),
  effect: z.exactOptional(effect),
  answers: z.exactOptional(z.array(z.string())),
});

const read = z.strictObject({
  client: z.string(),
  consistency: z.enum(['linearizable', 'bounded', 'stale']),
  invokedAtMs: atMs,
  returnedAtMs: atMs,
  minRevision: revision,
  maxStalenessMs: z.exactOptional(z.number().nonnegative()),
  revision,
  service: z.exactOptional(z.string()),
  instanceId: z.exactOptional(z.string()),
  instances: pairs,
  values: pairs,
});

const change = z.strictObject({
  kind: z.enum(['put', 'remove']),
  instanceId: z.string(),
  mark: z.string(),
  content: z.string(),
  generation: z.exactOptional(revision),
  ttlMs: z.exactOptional(z.number().nonnegative()),
  expired: z.exactOptional(z.boolean()),
  actor: z.exactOptional(z.string()),
  from: z.exactOptional(z.string()),
  was: z.exactOptional(z.string()),
});

const message = z.strictObject({
  atMs,
  revision,
  reset: z.boolean(),
  more: z.boolean(),
  changes: z.array(change),
});

const beat = z.strictObject({
  instanceId: z.string(),
  generation: revision,
  sentAtMs: atMs,
  endedAtMs: atMs,
  outcome: z.enum(['acknowledged', 'unknown', 'fenced', 'failed']),
});

const drain = z.strictObject({
  instanceId: z.string(),
  invokedAtMs: atMs,
  returnedAtMs: atMs,
  pending: z.int().nonnegative(),
});

const lookup = z.strictObject({
  node: z.string(),
  service: z.string(),
  type: z.enum(['A', 'AAAA', 'SRV']),
  virtual: z.boolean(),
  sentAtMs: atMs,
  doneAtMs: atMs,
  code: z.string(),
  records: z.array(z.string()),
});

const kinds = z.discriminatedUnion('kind', [
  z.strictObject({ kind: z.literal('write'), client: z.string(), write }),
  z.strictObject({ kind: z.literal('read'), read }),
  z.strictObject({ kind: z.literal('readFailed'), client: z.string(), atMs, code: z.string() }),
  z.strictObject({ kind: z.literal('beat'), beat }),
  z.strictObject({
    kind: z.literal('keep'),
    keep: z.strictObject({ instanceId: z.string(), fromMs: atMs, toMs: atMs }),
  }),
  z.strictObject({
    kind: z.literal('kill'),
    kill: z.strictObject({ instanceId: z.string(), generation: revision, atMs }),
  }),
  z.strictObject({ kind: z.literal('drain'), drain }),
  z.strictObject({
    kind: z.literal('resolved'),
    resolved: z.strictObject({
      atMs,
      copies: z.int().nonnegative(),
      differences: z.array(z.string()),
    }),
  }),
  z.strictObject({
    kind: z.literal('served'),
    served: z.strictObject({ instanceId: z.string(), atMs, up: z.boolean() }),
  }),
  z.strictObject({ kind: z.literal('lookup'), lookup }),
  z.strictObject({
    kind: z.literal('left'),
    watcher: z.string(),
    atMs,
    broken: z.boolean(),
  }),
  z.strictObject({
    kind: z.literal('watch'),
    watcher: z.string(),
    service: z.exactOptional(z.string()),
    acknowledges: z.exactOptional(z.boolean()),
    atMs,
  }),
  z.strictObject({ kind: z.literal('message'), watcher: z.string(), message }),
  z.strictObject({
    kind: z.literal('resumed'),
    watcher: z.string(),
    atMs,
    endpoint: z.string(),
  }),
  z.strictObject({
    kind: z.literal('stalled'),
    client: z.string(),
    fromMs: atMs,
    toMs: atMs,
  }),
]);

/** Throws an Error that lists the invalid fields. */
export function parseEvent(value: unknown): ClientEvent {
  const parsed = kinds.safeParse(value);
  if (!parsed.success) throw new Error(z.prettifyError(parsed.error));
  // A missing `existed` reads the same as undefined.
  return parsed.data as ClientEvent;
}

const NEWLINE = 0x0a;
const CHUNK_BYTES = 1 << 20;

export interface HistoryEnd {
  readonly lines: number;
  /** Whether a partial last line was skipped. */
  readonly cutShort: boolean;
}

/**
 * Calls `onEvent` for each event in order. Rejects with the file and line number at the first invalid
 * line, unless it is the last.
 */
export async function readEvents(
  file: string,
  onEvent: (event: ClientEvent) => void,
): Promise<HistoryEnd> {
  let lines = 0;
  let rest: Buffer = Buffer.alloc(0);
  for await (const chunk of createReadStream(file, { highWaterMark: CHUNK_BYTES })) {
    const bytes: Buffer = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
    let from = 0;
    for (let to = bytes.indexOf(NEWLINE); to >= 0; to = bytes.indexOf(NEWLINE, from)) {
      lines++;
      onEvent(parseLine(bytes.toString('utf8', from, to), file, lines));
      from = to + 1;
    }
    rest = bytes.subarray(from);
  }
  return { lines, cutShort: rest.length > 0 };
}

function parseLine(line: string, file: string, number: number): ClientEvent {
  try {
    return parseEvent(JSON.parse(line) as unknown);
  } catch (cause) {
    throw new Error(`${file}: line ${number} is not a valid event`, { cause });
  }
}
