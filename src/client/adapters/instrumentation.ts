// Call instrumentation: an OpenTelemetry span if the application uses it, and a message on
// `rollcall:client:call`. Skipped when neither is in use.
import { channel } from 'node:diagnostics_channel';
import type { Instance } from '../discovery/instance.ts';

/** Published on `rollcall:client:call` when a `fetch` receives its response or fails. */
export interface CallEvent {
  readonly service: string;
  readonly method: string;
  /** The instances tried, in order; any response is from the last. Empty if none was available. */
  readonly asked: readonly Instance[];
  /** The HTTP status; undefined if there was no response. */
  readonly status: number | undefined;
  /** The error, if there was no response. */
  readonly error: unknown;
  /** Milliseconds until the response headers arrived, including retries. */
  readonly tookMs: number;
}

/** What one call accumulates across its attempts. */
export interface CallProgress {
  /** The instances tried so far, in order. */
  readonly tried: Instance[];
  /** The trace context propagation headers. */
  readonly headers: Readonly<Record<string, string>>;
}

interface Call {
  readonly service: string;
  readonly method: string;
  readonly now: () => number;
}

type Send = (progress: CallProgress) => Promise<Response>;
type OpenTelemetry = typeof import('@opentelemetry/api');

const callChannel = channel('rollcall:client:call');
/**
 * Has subscribers if the application instruments fetch itself. That instrumentation appends trace
 * headers, so the SDK must not add them too: duplicates would be invalid.
 */
const undiciChannel = channel('undici:request:create');

let otel: OpenTelemetry | undefined;
let loading: Promise<void> | undefined;
/** Looks for OpenTelemetry once per process. */
const loadOpenTelemetry = (): Promise<void> =>
  (loading ??= import('@opentelemetry/api').then(
    (api) => {
      otel = api;
    },
    () => undefined,
  ));
let isLoaded = false;

export async function instrumentCall(call: Call, send: Send): Promise<Response> {
  if (!isLoaded) {
    await loadOpenTelemetry();
    isLoaded = true;
  }
  const api = otel;
  const sendTraced: Send = api === undefined ? send : (state) => withSpan(api, call, state, send);
  const progress = { tried: [], headers: {} };
  return callChannel.hasSubscribers
    ? withCallEvent(call, progress, sendTraced)
    : sendTraced(progress);
}

async function withCallEvent(call: Call, progress: CallProgress, send: Send): Promise<Response> {
  const { service, method, now } = call;
  const { tried } = progress;
  const startedAtMs = now();
  const publish = (status: number | undefined, error: unknown): void => {
    const tookMs = now() - startedAtMs;
    const event: CallEvent = { service, method, asked: tried, status, error, tookMs };
    callChannel.publish(event);
  };
  try {
    const response = await send(progress);
    publish(response.status, undefined);
    return response;
  } catch (error) {
    publish(undefined, error);
    throw error;
  }
}

const MIN_ERROR_STATUS = 400;

/** Follows the OpenTelemetry semantic conventions for HTTP clients. */
async function withSpan(
  { trace, context, propagation, SpanKind, SpanStatusCode }: OpenTelemetry,
  { service, method }: Call,
  { tried }: CallProgress,
  send: Send,
): Promise<Response> {
  const hasHttpSpan = undiciChannel.hasSubscribers;
  const span = trace.getTracer('rollcall-client').startSpan(`${method} ${service}`, {
    kind: hasHttpSpan ? SpanKind.INTERNAL : SpanKind.CLIENT,
    attributes: { 'http.request.method': method, 'server.address': service },
  });
  const spanContext = trace.setSpan(context.active(), span);
  const headers: Record<string, string> = {};
  if (!hasHttpSpan) propagation.inject(spanContext, headers);
  const failed = (type: string, message?: string): void => {
    span.setAttribute('error.type', type);
    span.setStatus({ code: SpanStatusCode.ERROR, ...(message === undefined ? {} : { message }) });
  };
  try {
    const response = await context.with(spanContext, () => send({ tried, headers }));
    span.setAttribute('http.response.status_code', response.status);
    if (response.status >= MIN_ERROR_STATUS) failed(String(response.status));
    return response;
  } catch (error) {
    if (error instanceof Error) failed(error.name, error.message);
    else failed('_OTHER', String(error));
    throw error;
  } finally {
    const last = tried.at(-1);
    if (last !== undefined) {
      span.setAttribute('rollcall.instance_id', last.id);
      span.setAttribute('network.peer.address', last.host);
      span.setAttribute('network.peer.port', last.port);
    }
    if (tried.length > 1) span.setAttribute('http.request.resend_count', tried.length - 1);
    span.end();
  }
}
