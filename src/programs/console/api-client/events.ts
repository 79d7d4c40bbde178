// Reads a node's server-sent events. EventSource is not used because it cannot send an
// Authorization header.
import { createParser, type EventSourceMessage } from 'eventsource-parser';

/** Yields events until the body ends, and propagates read errors. */
export async function* readEvents(
  body: ReadableStream<Uint8Array>,
  onChunk: () => void,
): AsyncGenerator<EventSourceMessage, void, undefined> {
  const reader = body.getReader();
  const decoder = new TextDecoder();
  const events: EventSourceMessage[] = [];
  const parser = createParser({ onEvent: (event) => events.push(event) });
  for (;;) {
    const { value, done } = await reader.read();
    if (done) return;
    onChunk();
    parser.feed(decoder.decode(value, { stream: true }));
    yield* events.splice(0);
  }
}
