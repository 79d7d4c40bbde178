// Heartbeat methods: a unary call, and a stream with one response per request, in order.
import type { Steps } from '../../shared/scheduling/time-slicing.ts';
import type { Call, Method } from '../../shared/net/grpc/call.ts';
import type { Caller } from '../auth/caller.ts';
import { heartbeat, type HeartbeatOutcome } from '../handlers/heartbeats.ts';
import { whileAuthenticated } from '../auth/stream-reauthorization.ts';
import { type HandlerContext, checkMessageSize, failCall, streamCaller, unary } from './call.ts';
import { decoderOf, slicedDecoderOf } from './request-decoder.ts';
import { encodeHeartbeatResponse } from './encode.ts';
import { HeartbeatBatches } from './heartbeat-batches.ts';
import type { OpenStreams } from '../handlers/open-streams.ts';

/**
 * Limit on in-flight request bytes per stream. A large message holds thousands of heartbeats, so a
 * few such messages are enough to sustain throughput.
 */
const MAX_PENDING_BYTES = 512 * 1024;
/** Reading pauses while this many response bytes are unsent. */
const MAX_UNSENT_BYTES = 64 * 1024;

/** A larger request is decoded in time slices. A smaller one never queues behind other requests. */
const MAX_UNSLICED_BYTES = 64 * 1024;
/** The number of failed heartbeats that are encoded in one step. */
const STEP_FAILURES = 1024;

const decodeHeartbeat = decoderOf('HeartbeatRequest');
const decodeInSteps = slicedDecoderOf('HeartbeatRequest');

type Handler = (bytes: Buffer, caller: Caller) => Promise<Buffer>;

export function heartbeatHandlers(context: HandlerContext, streams: OpenStreams) {
  const batches = new HeartbeatBatches(context.clock);
  const handle: Handler = (bytes, caller) => handleHeartbeat(context, batches, bytes, caller);
  return {
    Heartbeat: unary(context, handle),
    HeartbeatStream: heartbeatStream(context, streams, handle),
  };
}

async function handleHeartbeat(
  context: HandlerContext,
  batches: HeartbeatBatches,
  bytes: Buffer,
  caller: Caller,
): Promise<Buffer> {
  const request =
    checkMessageSize(context, bytes).length <= MAX_UNSLICED_BYTES
      ? decodeHeartbeat(bytes, context.limits)
      : await context.node.slicer.run(decodeInSteps(bytes, context.limits), { isUrgent: true });
  const turn = caller.socket && batches.join(caller.socket);
  if (turn !== undefined) await turn;
  const { result, beats } = await heartbeat(context, request.beats, caller);
  if (result.failures.length <= STEP_FAILURES) return encodeHeartbeatResponse(result, beats);
  return context.node.slicer.run(encodeInSteps({ result, beats }), { isUrgent: true });
}

/** Concatenated protobuf messages decode as one, with their repeated fields joined. */
function* encodeInSteps({ result, beats }: HeartbeatOutcome): Steps<Buffer> {
  const parts: Buffer[] = [];
  for (let from = 0; from < result.failures.length; from += STEP_FAILURES) {
    const failures = result.failures.slice(from, from + STEP_FAILURES);
    parts.push(encodeHeartbeatResponse({ ...result, failures }, beats));
    yield STEP_FAILURES;
  }
  return Buffer.concat(parts);
}

/**
 * Applies backpressure: reads only while fewer than `heartbeatStreamPending` requests are in flight
 * and the client is consuming responses.
 */
function heartbeatStream(context: HandlerContext, streams: OpenStreams, handle: Handler): Method {
  const begin = (call: Call): void => {
    const controller = new AbortController();
    const caller = streamCaller(call, context.clock, controller.signal);
    let pending = 0;
    let pendingBytes = 0;
    let halfClosed = false;
    let ended = false;
    // Keeps responses in request order, even if they complete out of order.
    let lastResponse: Promise<void> = Promise.resolve();

    const end = (): void => {
      ended = true;
      streams.remove(fail);
      unsubscribe();
      controller.abort();
    };
    const fail = (error: unknown): void => {
      if (ended) return;
      end();
      failCall(context, call, error);
    };
    const finishWhenDone = (): void => {
      if (ended || !halfClosed || pending > 0) return;
      end();
      call.finish();
    };
    const isFull = (): boolean =>
      pending >= context.limits.heartbeatStreamPending || pendingBytes >= MAX_PENDING_BYTES;
    const resumeReading = (): void => {
      if (call.pendingBytes >= MAX_UNSENT_BYTES) {
        call.pause();
        call.whenFlushed(resumeReading);
      } else if (!isFull()) call.resume();
    };
    const respond = async (bytes: Buffer, previous: Promise<void>): Promise<void> => {
      const outcome = await settle(handle(bytes, caller));
      await previous;
      pending -= 1;
      pendingBytes -= bytes.length;
      if (ended) return;
      if (outcome.kind === 'failed') return fail(outcome.error);
      call.write(outcome.value);
      finishWhenDone();
      resumeReading();
    };

    streams.add(fail);
    // Ends the stream when the client loses access, even if the stream is idle.
    const unsubscribe = whileAuthenticated(context, caller, { onLost: fail });
    call.onMessage = (bytes) => {
      if (ended) return;
      pending += 1;
      pendingBytes += bytes.length;
      if (isFull()) call.pause();
      lastResponse = respond(bytes, lastResponse);
    };
    call.onHalfClosed = () => {
      halfClosed = true;
      finishWhenDone();
    };
    call.onCancel = end;
  };
  return { requests: 'many', begin };
}

type Settled<T> =
  | { readonly kind: 'done'; readonly value: T }
  | { readonly kind: 'failed'; readonly error: unknown };

async function settle<T>(promise: Promise<T>): Promise<Settled<T>> {
  try {
    return { kind: 'done', value: await promise };
  } catch (error) {
    return { kind: 'failed', error };
  }
}
