// Sessions that are created through --consul-upstream. Consul binds them to the upstream agent's
// node, so only a TTL releases the locks of a client that fails.
import type { IncomingMessage } from 'node:http';
import { parseGoDuration } from '../format/go-duration.ts';
import { isRawMap, parseRawJson } from '../../../shared/input/raw-value.ts';

const MAX_INSPECTED_BYTES = 64 * 1024;

export const SESSION_NEEDS_TTL =
  "TTL: is missing: a forwarded session is bound to the upstream agent's health, so without a TTL " +
  'its locks outlive a client that fails: use a value such as 15s';

function hasTtl(body: Buffer): boolean {
  try {
    const session = parseRawJson(body.toString('utf8', 0, MAX_INSPECTED_BYTES));
    const fields = Object.entries(isRawMap(session) ? session : {});
    const [, ttl] = fields.findLast(([key]) => key.toLowerCase() === 'ttl') ?? [];
    return typeof ttl === 'string' && Boolean(parseGoDuration(ttl));
  } catch {
    return false;
  }
}

/** Reads the request's body, or its start if it is very long, and leaves the rest in the stream. */
export function inspectSession(
  request: IncomingMessage,
  done: (start: Buffer, isAllowed: boolean) => void,
): void {
  const chunks: Buffer[] = [];
  let bytes = 0;
  const finish = (): void => {
    request.pause().off('data', collect).off('end', finish);
    const start = Buffer.concat(chunks);
    done(start, hasTtl(start));
  };
  const collect = (chunk: Buffer): void => {
    chunks.push(chunk);
    if ((bytes += chunk.length) > MAX_INSPECTED_BYTES) finish();
  };
  request.on('data', collect).on('end', finish);
}

/** Passes on the body of Consul's error, and adds the cause if it is a missing node or check. */
export async function* explainSessionError(
  body: AsyncIterable<Buffer>,
): AsyncGenerator<Buffer | string> {
  let start = '';
  for await (const chunk of body) {
    if (start.length < MAX_INSPECTED_BYTES) start += chunk.toString();
    yield chunk;
  }
  if (!/missing (?:check|node)/i.test(start)) return;
  yield ': the upstream Consul holds the sessions, and does not know the nodes and checks that are ' +
    'registered with Rollcall: set a TTL instead of Node and Checks';
}
