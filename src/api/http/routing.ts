// The Fastify router of an HTTP API: path prefixes, raw bodies, the Host check, CORS, and errors
// for requests that reach no route.
import type { IncomingMessage, RequestListener } from 'node:http';
import {
  fastify,
  type FastifyError,
  type FastifyInstance,
  type FastifyReply,
  type FastifyRequest,
} from 'fastify';
import {
  authenticate,
  authenticateStrictly,
  type HttpApiOptions,
  sendError,
  type Route,
  serve,
} from './call.ts';
import type { ApiName } from '../listener/request-metrics.ts';
import { RequestQueue } from '../listener/request-queue.ts';
import { RequestTimer } from './request-timer.ts';
import { hostError } from './hosts.ts';
import { checkOrigin, CROSS_ORIGIN_HEADERS, type OriginRules } from './origins.ts';
import { HttpError } from './status.ts';

const KIB = 1024;
const BODY_BYTES = 64 * KIB;
/** Longer than any valid name, so that validation rejects an overlong name with a field error. */
const MAX_SEGMENT_BYTES = 8 * KIB;
const METHODS = ['GET', 'HEAD', 'POST', 'PUT', 'DELETE', 'PATCH', 'OPTIONS'] as const;

export interface RoutingOptions extends HttpApiOptions {
  /** The label of its requests in the metrics. Default: they are not counted. */
  readonly api?: ApiName;
  readonly origins: OriginRules;
  /** Further names that browsers may send as Host. */
  readonly hosts?: readonly string[] | undefined;
  /** Each route is mounted under every prefix. `bareLists` is passed on to its handler. */
  readonly prefixes: readonly { readonly path: string; readonly bareLists: boolean }[];
  /**
   * Removes Content-Type from `request.headers`, so that a malformed value is not rejected. It
   * stays in `headersDistinct`.
   */
  readonly ignoreContentType: boolean;
  readonly routes: readonly Route[];
  /** Mounted only at the root. Their handlers do any authentication themselves. */
  readonly rootRoutes: readonly Route[];
  /**
   * Serves requests that match no route, after the Host and Origin checks and before the body is
   * read. It may throw an error to be sent instead. Default: 404.
   */
  readonly fallback?: RequestListener;
  /** Whether `fallback` serves the request even if it matches a route. */
  readonly prefersFallback?: (request: IncomingMessage) => boolean;
  /** Whether the client must authenticate before `fallback` serves the request. */
  readonly protectsFallback?: (request: IncomingMessage) => boolean;
}

/** The `normal` queue of a listener. */
interface Admission {
  readonly queue: RequestQueue;
  /** Queues an error that precedes the handler: a client that gets it at once can retry at once. */
  reject(this: void, request: FastifyRequest, reply: FastifyReply, error: unknown): void;
}

function createAdmission(options: HttpApiOptions): Admission {
  const queue = new RequestQueue(options.context.node.slicer);
  return {
    queue,
    reject: (request, reply, error) =>
      queue.admit(request.raw.socket, () => sendError(options, request, reply, error)),
  };
}

function noSchemas(): never {
  throw new Error('routes validate their own input and must not declare Fastify schemas');
}

export async function createRouting(options: RoutingOptions): Promise<RequestListener> {
  const { origins, hosts = [], ignoreContentType, errorResponse, fallback } = options;
  const admission = createAdmission(options);
  const { queue, reject } = admission;
  const serveFallback = fallback && fallbackHandler(options, fallback, admission);
  // No logger: Fastify would then track every response to completion. sendError() logs failures.
  const app = fastify({
    bodyLimit: BODY_BYTES,
    // Without these, Fastify loads Ajv and fast-json-stringify.
    schemaController: {
      compilersFactory: { buildValidator: noSchemas, buildSerializer: noSchemas },
    },
    routerOptions: {
      ignoreTrailingSlash: true,
      ignoreDuplicateSlashes: true,
      maxParamLength: MAX_SEGMENT_BYTES,
    },
    frameworkErrors: (error, request, reply) => reject(request, reply, routerError(error)),
  });
  app.removeAllContentTypeParsers();
  app.addContentTypeParser('*', { parseAs: 'buffer' }, (_request, body, done) => done(null, body));
  app.setErrorHandler<FastifyError | HttpError>((error, request, reply) =>
    reject(request, reply, preHandlerError(error, request)),
  );
  app.setNotFoundHandler((request, reply) =>
    reject(request, reply, new HttpError(404, 'not_found', NO_ROUTE)),
  );
  app.addHook('onRequest', (request, reply, done) => {
    const { headers } = request.raw;
    if (ignoreContentType && headers['content-type'] !== undefined)
      headers['content-type'] = undefined;
    const { origin } = headers;
    if (origin !== undefined) {
      checkOrigin(origin, request.raw, origins);
      // Set on the raw response, because streams bypass Fastify's reply.
      const cors = { ...CROSS_ORIGIN_HEADERS, 'access-control-allow-origin': origin };
      for (const [name, value] of Object.entries(cors)) reply.raw.setHeader(name, value);
      if (request.method === 'OPTIONS')
        return queue.admit(request.raw.socket, () => void reply.code(204).send());
    }
    if (serveFallback === undefined) return done();
    if (!request.is404 && options.prefersFallback?.(request.raw) !== true) return done();
    serveFallback(request, reply);
  });
  const timer = new RequestTimer(options.context, options.api);
  mount(app, options, timer, admission);
  await app.ready();
  return (request, response) => {
    timer.start(response);
    const error = hostError(request, hosts, origins);
    if (error === undefined) return app.routing(request, response);
    const { statusCode, headers, body } = errorResponse(error, request);
    queue.admit(request.socket, () =>
      response.writeHead(statusCode, { 'content-type': 'application/json', ...headers }).end(body),
    );
  };
}

function fallbackHandler(
  options: RoutingOptions,
  fallback: RequestListener,
  { reject }: Admission,
): (request: FastifyRequest, reply: FastifyReply) => void {
  // Forwarded requests include session renewals, which must not wait behind normal requests.
  const queue = new RequestQueue(options.context.node.slicer, 'probe');
  return (request, reply) => {
    const start = (): void =>
      queue.admit(request.raw.socket, () => {
        try {
          if (!reply.raw.destroyed) fallback(request.raw, reply.raw);
          reply.hijack();
        } catch (error) {
          sendError(options, request, reply, error);
        }
      });
    if (options.protectsFallback?.(request.raw) !== true) return start();
    authenticateStrictly(options, request.raw, reply.raw).then(start, (error: unknown) =>
      reject(request, reply, error),
    );
  };
}

const NO_ROUTE = 'not_found: no such path: see /openapi.json';

function mount(
  app: FastifyInstance,
  options: RoutingOptions,
  timer: RequestTimer,
  { queue: normal, reject }: Admission,
): void {
  const { prefixes, routes, rootRoutes } = options;
  const methods = new Map<string, string[]>();
  const queueOf = ({ priority = 'normal' }: Route): RequestQueue | undefined => {
    if (priority === 'urgent') return undefined;
    return priority === 'normal' ? normal : new RequestQueue(options.context.node.slicer, priority);
  };
  const add = (url: string, route: Route, bareLists: boolean): void => {
    const queue = queueOf(route);
    const hasHead = route.method === 'GET' && route.streams !== true;
    const allowed = hasHead ? ['GET', 'HEAD'] : [route.method];
    methods.set(url, [...(methods.get(url) ?? []), ...allowed]);
    const label = `${route.method} ${route.path}`;
    app.route({
      url,
      method: route.method,
      exposeHeadRoute: hasHead,
      ...(route.bodyBytes === undefined ? {} : { bodyLimit: route.bodyBytes }),
      onRequest(request, reply, done) {
        timer.label(reply.raw, label);
        checkBeforeBody({ options, reject }, route, request, reply, done);
      },
      handler(request, reply) {
        const start = (): void => void serve(options, { route, bareLists }, request, reply);
        // A client may send a write and leave without its response.
        const isAbandoned = (): boolean => route.method === 'GET' && reply.raw.destroyed;
        if (queue !== undefined) queue.admit(request.raw.socket, start, isAbandoned);
        else if (!isAbandoned()) start();
      },
    });
  };
  for (const route of routes) {
    for (const { path, bareLists } of prefixes) add(`${path}${route.path}`, route, bareLists);
  }
  for (const page of rootRoutes)
    add(page.path, { priority: 'administration', ...page, isPublic: true }, false);
  for (const url of methods.keys()) {
    // A URL can match both a parameter and a literal route: /tokens/:name and /tokens/history.
    const known = [...methods].flatMap(([path, allowed]) =>
      matchesPath(path, url) ? allowed : [],
    );
    const others = METHODS.filter((method) => !known.includes(method));
    const allow = known.join(', ');
    app.route({
      url,
      method: others,
      handler: (request: FastifyRequest, reply: FastifyReply) =>
        reject(request, reply, wrongMethod(allow)),
    });
  }
}

/** Authenticates, then checks the declared size. Only then is the body read. */
function checkBeforeBody(
  { options, reject }: { readonly options: HttpApiOptions } & Pick<Admission, 'reject'>,
  { isPublic, bodyBytes = BODY_BYTES }: Route,
  { raw: request }: FastifyRequest,
  reply: FastifyReply,
  done: (error?: Error) => void,
): void {
  const { headers, url = '' } = request;
  const length = Number(headers['content-length'] ?? 0);
  const checkSize = (): void => {
    if (length > bodyBytes) return done(tooLarge(bodyBytes));
    if (headers.expect !== undefined) reply.raw.writeContinue();
    done();
  };
  // Without a body or query string there is nothing to parse, so leave authentication to the
  // handler.
  const hasInput = length > 0 || headers['transfer-encoding'] !== undefined || url.includes('?');
  if (!hasInput || isPublic === true) return checkSize();
  authenticate(options, request, reply.raw).then(checkSize, (error: unknown) => {
    // The body is not read, so the connection cannot be reused.
    if (length > BODY_BYTES) reply.header('connection', 'close');
    reject(reply.request, reply, error);
  });
}

/** Whether `url` matches `path`, in which a `:name` segment matches anything. */
function matchesPath(path: string, url: string): boolean {
  const parts = url.split('/');
  const patterns = path.split('/');
  return (
    parts.length === patterns.length &&
    patterns.every((part, at) => part.startsWith(':') || part === parts[at])
  );
}

const wrongMethod = (allow: string): HttpError =>
  new HttpError(405, 'unimplemented', `unimplemented: this path allows only ${allow}`, { allow });

/** The error for a path that the router cannot parse. */
const routerError = ({ code }: FastifyError): HttpError =>
  code === 'FST_ERR_MAX_PARAM_LENGTH'
    ? new HttpError(
        414,
        'invalid_argument',
        `path: has a segment longer than ${MAX_SEGMENT_BYTES} bytes`,
      )
    : new HttpError(
        400,
        'invalid_argument',
        'path: has invalid percent-encoding: % must begin an escape such as %2F',
      );

const tooLarge = (limit: number): HttpError =>
  new HttpError(413, 'resource_exhausted', `body: too large, limit ${limit} bytes`, {
    // The rest of the body is not read.
    connection: 'close',
  });

/** Maps an error thrown before the handler ran, by a hook or while reading the body. */
function preHandlerError(error: FastifyError | HttpError, request: FastifyRequest): Error {
  if (error instanceof HttpError) return error;
  if (error.code === 'FST_ERR_CTP_BODY_TOO_LARGE') return tooLarge(request.routeOptions.bodyLimit);
  if (error.code === 'FST_ERR_CTP_INVALID_CONTENT_LENGTH') {
    return new HttpError(400, 'invalid_argument', 'body: length does not match Content-Length');
  }
  if (error.statusCode === undefined || error.statusCode >= 500) return error;
  return new HttpError(error.statusCode, 'invalid_argument', 'request: cannot be read');
}
