// Backpressure between a cursor of the watch hub and a gRPC stream. The stream buffers writes
// without limit, so the sink tracks unsent data and pauses the cursor before the buffer grows
// large.
import type { Call } from '../../shared/net/grpc/call.ts';
import type { RegistryError } from '../../shared/model/protocol/registry-error.ts';
import type { WatchSink } from '../../core/ports/watch-hub.ts';

/**
 * High-water mark for bytes held back by HTTP/2 flow control. Above it, the cursor pauses until the
 * buffer is empty.
 */
const MAX_PENDING_BYTES = 128 * 1024;
/** High-water mark in messages. A paused cursor merges further changes into one message. */
const MAX_PENDING_MESSAGES = 16;

export interface WatchSinkOptions {
  readonly call: Pick<Call, 'hasEnded' | 'pendingBytes' | 'whenFlushed' | 'writeFramed'>;
  /** Called when the buffer has drained after `write` returned false. */
  readonly drained: () => void;
  readonly ended: (error: RegistryError) => void;
}

export function createWatchSink({ call, drained, ended }: WatchSinkOptions): WatchSink {
  /** Messages written since the buffer was last seen empty. */
  let pendingMessages = 0;
  const onFlushed = (): void => {
    pendingMessages = 0;
    drained();
  };
  return {
    write(message) {
      // The call is ending, and the code that ended it closes the cursor.
      if (call.hasEnded) return false;
      if (call.pendingBytes === 0) pendingMessages = 0;
      pendingMessages += 1;
      const hasCapacity =
        pendingMessages < MAX_PENDING_MESSAGES &&
        call.pendingBytes + message.length <= MAX_PENDING_BYTES;
      call.writeFramed(message);
      // Only the last write before a pause needs a drain callback; most writes go to an empty
      // buffer.
      if (!hasCapacity) call.whenFlushed(onFlushed);
      return hasCapacity;
    },
    end: ended,
  };
}
