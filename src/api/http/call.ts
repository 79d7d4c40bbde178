// The wrapper around every route: parses path, query and body into a call, and turns handler errors
// into responses.
import type { IncomingMessage, ServerResponse } from 'node:http';
import { Readable } from 'node:stream';
import type { FastifyReply, FastifyRequest } from 'fastify';
import type { Logger } from 'pino';
import { runSteps, type Steps } from '../../shared/scheduling/time-slicing.ts';
import type { MessageSchema } from '../../shared/schema/message-schemas.ts';
import type { CallContext, Caller } from '../auth/caller.ts';
import type { IntegrationMetrics } from '../handlers/integration-metrics.ts';
import { Credentials } from '../auth/credentials.ts';
import { isExpected } from '../handlers/failure.ts';
import type { Priority } from '../listener/request-queue.ts';
import { SMALL_RESPONSE_BYTES } from '../listener/unread-responses.ts';
import { ownerOf, resolvePrincipal } from '../auth/principal.ts';
import { clientOriginOf } from '../auth/origin.ts';
import { InputError } from '../../shared/model/values/input-error.ts';
import type { RawValue } from '../../shared/input/raw-value.ts';
import type { Schema } from './schema.ts';
import { HttpError, type HttpFailure } from './status.ts';
import { CLIENT_HEADER } from '../../shared/model/callers/client-header.ts';

/** The dependencies of handlers; one per server. */
export interface HandlerContext extends CallContext {
  readonly log: Logger;
  /** The Rollcall version. */
  readonly version: string;
  /** The DNS zone of service names; undefined if DNS is disabled. */
  readonly dnsZone?: string | undefined;
  readonly integrationMetrics?: readonly IntegrationMetrics[];
}

export interface Call<Query, Body> {
  /** Decoded path parameters. */
  readonly path: Readonly<Record<string, string>>;
  readonly query: Query;
  readonly body: Body;
  /** The Idempotency-Key header; '' if absent. */
  readonly requestId: string;
  readonly caller: Caller;
  /** True if the path has no /v1 prefix. Lists are then plain JSON arrays, without an envelope. */
  readonly bareLists: boolean;
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
}

export interface RouteResponse {
  /** Default: 200. */
  readonly statusCode?: number;
  readonly body: string | Buffer | Readable;
  /** content-type defaults to JSON. */
  readonly headers?: Readonly<Record<string, string>>;
}

export interface Route<Query = unknown, Body = unknown> {
  readonly method: 'GET' | 'POST' | 'PUT' | 'DELETE';
  /** Relative to the router's prefixes. `:name` is a path parameter. */
  readonly path: string;
  /** The OpenAPI operationId, which generated clients use as a method name. It never changes. */
  readonly operationId?: string;
  /** The one-sentence OpenAPI summary. */
  readonly summary: string;
  readonly query: Schema<Query>;
  /** If absent, a request with a body is rejected. */
  readonly body?: Schema<Body>;
  /** The body size limit. Default: 64 KiB. */
  readonly bodyBytes?: number;
  /** The OpenAPI response type: the name of a rollcall.v1 message, or a schema. */
  readonly responseType: string | MessageSchema;
  /** Milliseconds to add to the router's `timeoutMs`. */
  extraTimeoutMs?(this: void, query: Query, body: Body): number;
  /** Set if the response is an endless stream. Such a route does not support HEAD. */
  readonly streams?: true;
  /** Set if the route requires no authentication. */
  readonly isPublic?: true;
  /** Default: `normal`, or `administration` for a root route. */
  readonly priority?: Priority;
  /** Resolves with undefined if the handler writes the response itself. */
  handle(this: void, call: Call<Query, Body>): Promise<RouteResponse | undefined>;
}

/** Infers a route's types from its schemas. */
export const route = <Query, Body = undefined>(one: Route<Query, Body>): Route => one;

/** The parts of request handling that each HTTP API supplies itself. */
export interface HttpApiOptions {
  readonly context: HandlerContext;
  /** Parses a body; undefined means that there is none. It runs in time slices. */
  readonly parseBody: (bytes: Buffer, request: IncomingMessage) => Steps<RawValue | undefined>;
  /** Builds the response to an error. content-type defaults to JSON. */
  readonly errorResponse: (error: unknown, request: IncomingMessage) => HttpFailure;
  /** Returns the access token, with or without the Bearer scheme; '' if absent. */
  readonly tokenOf: (request: IncomingMessage) => string;
  /** The default timeout from the last byte of a request to its response. */
  readonly timeoutMs: number;
}

/** A body up to this size is parsed at once, so that it does not queue behind long requests. */
const MAX_UNSLICED_BYTES = 2048;

const COMMON_HEADERS = {
  'content-type': 'application/json; charset=utf-8',
  // Prevents browsers from interpreting user data as HTML.
  'x-content-type-options': 'nosniff',
};

/**
 * Authenticates the client, or rejects with AccessError. Runs before the body is read or the query
 * parsed, so that an unauthenticated client cannot make the node buffer or parse anything. Handlers
 * still authorize.
 */
export async function authenticate(
  options: HttpApiOptions,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  await resolvePrincipal(options.context, callerOf(options, request, response, 0));
}

/** Like `authenticate`, for a request that no handler authorizes afterwards. */
export async function authenticateStrictly(
  options: HttpApiOptions,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const { node } = options.context;
  const caller = callerOf(options, request, response, 0);
  const { revision } = node.registry;
  // A node without state does not know yet whether access control is enabled.
  if (revision === 0) {
    const read = { consistency: 'linearizable', minRevision: revision, maxStalenessMs: 0 } as const;
    await node.read({ ...read, ...caller.shortWaitOptions });
  }
  await resolvePrincipal(options.context, caller);
}

export async function serve(
  options: HttpApiOptions,
  { route: target, bareLists }: { readonly route: Route; readonly bareLists: boolean },
  request: FastifyRequest,
  reply: FastifyReply,
): Promise<void> {
  try {
    const bytes = request.body as Buffer | undefined;
    const parsing = bytes && options.parseBody(bytes, request.raw);
    const isSliced = (bytes?.length ?? 0) > MAX_UNSLICED_BYTES;
    const isUrgent = target.priority === 'urgent';
    const rawBody =
      parsing &&
      (isSliced ? await options.context.node.slicer.run(parsing, { isUrgent }) : runSteps(parsing));
    const call = readCall(options, { route: target, bareLists, rawBody }, request, reply.raw);
    const result = await target.handle(call);
    if (result === undefined) return;
    const { statusCode = 200, body, headers } = result;
    if (target.method === 'GET' && !(body instanceof Readable)) {
      countUnread(options.context, call, typeof body === 'string' ? result : body, body.length);
    }
    reply.code(statusCode).headers({ ...COMMON_HEADERS, ...headers, ...closeHeader(request.raw) });
    // The trailing newline keeps terminal output readable.
    reply.send(typeof body === 'string' ? `${body}\n` : body);
  } catch (error) {
    sendError(options, request, reply, error);
  }
}

/** Counts the memory that a read holds until it is sent. Throws resourceExhausted at the limit. */
export function countUnread(
  context: CallContext,
  { caller, response }: Pick<Call<unknown, unknown>, 'caller' | 'response'>,
  body: object,
  sizeBytes: number,
): void {
  if (sizeBytes <= SMALL_RESPONSE_BYTES || response.destroyed) return;
  context.unread.add({
    owner: ownerOf(context, caller),
    body,
    sizeBytes,
    progress: () =>
      response.destroyed || response.writableFinished ? undefined : response.socket?.bytesWritten,
    evict: () => void response.destroy(),
  });
}

export function sendError(
  options: HttpApiOptions,
  request: FastifyRequest,
  reply: FastifyReply,
  error: unknown,
): void {
  const isClientError = error instanceof HttpError || error instanceof InputError;
  // Log the route pattern, not the URL, to keep client input out of the log.
  const method = request.routeOptions.url ?? '';
  if (!isClientError && !isExpected(error)) {
    options.context.log.error({ event: 'call_failed', method, err: error });
  }
  const { statusCode, headers, body } = options.errorResponse(error, request.raw);
  if (statusCode < 500) {
    const host = request.raw.socket.remoteAddress;
    options.context.requests?.rejected({ method, code: String(statusCode), host, error });
  }
  reply
    .code(statusCode)
    .headers({ ...COMMON_HEADERS, ...headers, ...closeHeader(request.raw) })
    .send(body);
}

/** Closes the connection rather than draining an unread chunked body. */
const closeHeader = ({ headers, complete }: IncomingMessage): { readonly connection?: 'close' } =>
  complete || headers['transfer-encoding'] === undefined ? {} : { connection: 'close' };

function readCall(
  options: HttpApiOptions,
  {
    route: { query, body, extraTimeoutMs },
    bareLists,
    rawBody,
  }: { readonly route: Route; readonly bareLists: boolean; readonly rawBody: RawValue | undefined },
  request: FastifyRequest,
  response: ServerResponse,
): Call<unknown, unknown> {
  if (body === undefined && rawBody !== undefined) {
    throw new InputError(
      '',
      'is not accepted in the body: pass it in the query string, as in ?namespace=…',
    );
  }
  const parsedQuery = isEmpty(request.query) ? parseEmpty(query, {}) : query.parse(request.query);
  const parsedBody = rawBody === undefined ? body && parseEmpty(body) : body?.parse(rawBody);
  return {
    path: request.params as Readonly<Record<string, string>>,
    query: parsedQuery,
    body: parsedBody,
    requestId: headerOf(request.raw, 'idempotency-key'),
    caller: callerOf(
      options,
      request.raw,
      response,
      extraTimeoutMs?.(parsedQuery, parsedBody) ?? 0,
    ),
    bareLists,
    request: request.raw,
    response,
  };
}

function isEmpty(query: unknown): boolean {
  for (const _ in query as object) return false;
  return true;
}

const emptyResults = new WeakMap<Schema<unknown>, unknown>();

/**
 * Caches the result of parsing empty input. Most heartbeats have no query or body, and running the
 * schema would cost more than the rest of the call.
 */
function parseEmpty(schema: Schema<unknown>, empty?: object): unknown {
  return emptyResults.getOrInsertComputed(schema, () => schema.parse(empty));
}

export function headerOf(request: IncomingMessage, name: string): string {
  const value = request.headers[name];
  return typeof value === 'string' ? value.trim() : '';
}

function callerOf(
  { context, tokenOf, timeoutMs }: HttpApiOptions,
  request: IncomingMessage,
  response: ServerResponse,
  extraTimeoutMs: number,
): Caller {
  const shortWaitOptions = { deadline: context.clock.now() + timeoutMs + extraTimeoutMs };
  let withSignal: ReturnType<Caller['cancellable']> | undefined;
  return {
    origin: () => clientOriginOf(request.socket),
    credentials: new Credentials(() => tokenOf(request)),
    socket: request.socket,
    isHttp: true,
    clientHeader: headerOf(request, CLIENT_HEADER),
    shortWaitOptions,
    hasGivenUp: () => request.socket.destroyed,
    peer: () => `${request.socket.remoteAddress ?? ''}:${request.socket.remotePort ?? 0}`,
    cancellable() {
      withSignal ??= { ...shortWaitOptions, signal: disconnectSignal(response) };
      return withSignal;
    },
  };
}

/** Aborted when the client disconnects before the response is complete. */
function disconnectSignal(response: ServerResponse): AbortSignal {
  const controller = new AbortController();
  const abort = (): void => {
    if (!response.writableFinished) controller.abort();
  };
  if (response.destroyed) abort();
  else response.once('close', abort);
  return controller.signal;
}
