// `?near`: starts a list at one node and wraps around. Clients that take the first entries then spread
// over the hosts, and all of them still share one encoded list.
import { hashText } from '../../../shared/text/text-hash.ts';
import type { JsonBody } from './json-body.ts';

const [OPEN, COMMA, CLOSE] = [Buffer.from('['), Buffer.from(','), Buffer.from(']')];

/** For a node that is not in the list, a hash of its name chooses the start. */
export function rotated(body: JsonBody): JsonBody {
  const { layout, near, sizeBytes } = body;
  if (layout === undefined || !near) return body;
  const start = layout.nodes.get(near) ?? layout.offsets[hashText(near) % layout.offsets.length];
  if (start === undefined || start === OPEN.length) return body;
  const chunks = [
    OPEN,
    ...range(body, start, sizeBytes - 1),
    COMMA,
    ...range(body, 1, start - 1),
    CLOSE,
  ];
  return { ...body, chunks };
}

function* range(
  { chunks, layout }: JsonBody,
  start: number,
  end: number,
): Generator<JsonBody['chunks'][number]> {
  let [offset, weak] = [0, 0];
  for (const chunk of chunks) {
    const size = typeof chunk === 'function' ? (layout?.weakSizes[weak++] ?? 0) : chunk.length;
    const [from, to] = [Math.max(start - offset, 0), Math.min(end - offset, size)];
    offset += size;
    if (from >= to) continue;
    yield typeof chunk === 'function'
      ? function* () {
          return (yield* chunk()).subarray(from, to);
        }
      : chunk.subarray(from, to);
  }
}
