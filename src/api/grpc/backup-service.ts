// SaveSnapshot streams a backup with backpressure: the next chunk is produced only after the
// previous one has been sent.
import type { Call, Method } from '../../shared/net/grpc/call.ts';
import { type HandlerContext, checkMessageSize, failCall, streamCaller } from './call.ts';
import { authorizeBackup } from '../auth/cluster-access.ts';
import { decoderOf } from './request-decoder.ts';
import { encoderOf } from './response-encoder.ts';
import type { OpenStreams } from '../handlers/open-streams.ts';

const decodeRequest = decoderOf('SaveSnapshotRequest');
const encodeChunk = encoderOf('SnapshotChunk');

export const backupMethod = (context: HandlerContext, streams: OpenStreams): Method => ({
  requests: 'one',
  begin: (call, request) => void sendBackup(context, streams, call, request),
});

async function sendBackup(
  context: HandlerContext,
  streams: OpenStreams,
  call: Call,
  request: Buffer,
): Promise<void> {
  const controller = new AbortController();
  let failed = false;
  const fail = (error: unknown): void => {
    if (failed || controller.signal.aborted) return;
    failed = true;
    failCall(context, call, error);
    controller.abort();
  };
  call.onCancel = () => controller.abort();
  streams.add(fail);
  const { signal } = controller;
  const caller = streamCaller(call, context.clock, signal);
  let unsubscribe: (() => void) | undefined;
  try {
    const { stale } = decodeRequest(checkMessageSize(context, request), context.limits);
    const consistency = stale ? 'stale' : 'linearizable';
    unsubscribe = await authorizeBackup(context, caller, consistency, fail);
    const maxBytes = context.limits.messageOutBytes;
    for await (const part of context.node.backup({ ...caller.cancellable(), consistency })) {
      // An empty part is sent too. It says that the backup waits for its turn.
      for (let at = 0; at === 0 || at < part.length; at += maxBytes) {
        if (signal.aborted) return;
        await writeChunk(call, encodeChunk({ data: part.subarray(at, at + maxBytes) }), signal);
      }
      if (signal.aborted) return;
    }
    call.finish();
  } catch (error) {
    fail(error);
  } finally {
    unsubscribe?.();
    streams.remove(fail);
  }
}

/** Resolves once the message has left this process or the call is aborted. */
function writeChunk(call: Call, message: Buffer, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      signal.removeEventListener('abort', done);
      resolve();
    };
    signal.addEventListener('abort', done, { once: true });
    call.write(message);
    call.whenFlushed(done);
  });
}
