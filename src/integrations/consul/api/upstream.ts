// Forwards requests to a real Consul agent (--consul-upstream), streaming in both directions.
// Consul authorizes them with the client's own token. Tokens that Rollcall generated are removed.
// An adopted token is forwarded, because it is also a Consul token.
import {
  type IncomingHttpHeaders,
  type IncomingMessage,
  type OutgoingHttpHeaders,
  request as httpRequest,
  type RequestListener,
  type ServerResponse,
} from 'node:http';
import { request as httpsRequest } from 'node:https';
import { unescape } from 'node:querystring';
import { pipeline } from 'node:stream';
import { hostContext } from '../../../shared/net/tls/trust.ts';
import { TOKEN_PREFIX } from '../../../api/auth/credentials.ts';
import type { OpenStreams } from '../../../api/handlers/open-streams.ts';
import { PLAIN_TEXT } from './errors.ts';
import type { ConsulContext } from './route.ts';
import { explainSessionError, inspectSession, SESSION_NEEDS_TTL } from './upstream-sessions.ts';
import { warnRateLimited } from './warnings.ts';

/** Longer than Consul's longest blocking query. */
const IDLE_TIMEOUT_MS = 660_000;
const ERROR_HEADERS = { 'content-type': PLAIN_TEXT, connection: 'close' };
const MALFORMED = 'The upstream Consul agent sent a malformed response';

/** Hop-by-hop headers (RFC 9110, section 7.6.1), and those that this node has already handled. */
const NOT_FORWARDED = `connection keep-alive proxy-authorization proxy-connection te trailer upgrade
  http2-settings expect host origin`.split(/\s+/);

function forwardedHeaders(headers: IncomingHttpHeaders): OutgoingHttpHeaders {
  const entries = Object.entries(headers).filter(
    ([name, value]) =>
      value !== undefined && !NOT_FORWARDED.includes(name) && !String(value).includes(TOKEN_PREFIX),
  );
  return Object.fromEntries(entries);
}

function forwardedPath(url: string): string {
  const start = url.indexOf('?') + 1;
  if (start === 0) return url;
  const parameters = url.slice(start).split('&');
  const kept = parameters.filter((parameter) => !unescape(parameter).includes(TOKEN_PREFIX));
  return url.slice(0, start) + kept.join('&');
}

/** Not for the agent routes: the upstream agent would ignore `dc`, and use its own services. */
export function isForOtherDatacenter({ url = '' }: IncomingMessage, datacenter: string): boolean {
  if (!url.includes('dc=')) return false;
  const query = /^\/v1\/(?:catalog|health|status)\/[^?]*\?(.*)/.exec(url)?.[1];
  return (new URLSearchParams(query).get('dc') || datacenter).toLowerCase() !== datacenter;
}

export function upstreamForwarder(
  context: ConsulContext,
  origin: string,
  streams: OpenStreams,
): RequestListener {
  const forward = forwarder(origin, streams);
  return (request, response) => {
    const path = unescape(request.url?.split('?')[0] ?? '');
    if (request.headers.expect !== undefined) response.writeContinue();
    if (/^\/v1\/query\/.*\/execute$/.test(path)) {
      warnRateLimited(
        context,
        { event: 'consul_query_forwarded', from: request.socket.remoteAddress },
        "a prepared query ran on the upstream Consul, which has Rollcall's instances only while " +
          'a mirror runs with --both-ways: use health/service instead',
      );
    }
    if (path !== '/v1/session/create') return forward(request, response);
    inspectSession(request, (start, isAllowed) => {
      if (response.destroyed) return;
      if (isAllowed) return forward(request, response, start);
      response.writeHead(400, ERROR_HEADERS).end(SESSION_NEEDS_TTL);
    });
  };
}

/** `session`: the part of a session/create body that has already been read. */
type Forward = (request: IncomingMessage, response: ServerResponse, session?: Buffer) => void;

function forwarder(origin: string, streams: OpenStreams): Forward {
  const trust = origin.startsWith('https:') && { secureContext: hostContext() };
  const send = trust ? httpsRequest : httpRequest;
  return (request, response, session) => {
    const [type] = request.headersDistinct['content-type'] ?? [];
    const upstream = send(origin, {
      method: request.method,
      path: forwardedPath(request.url ?? ''),
      headers: forwardedHeaders({
        ...request.headers,
        'content-type': type,
        ...(session && { 'accept-encoding': undefined }),
      }),
      timeout: IDLE_TIMEOUT_MS,
      // A pooled connection that Consul has closed would fail a write, which cannot be retried.
      agent: false,
      ...trust,
    });
    const fail = (problem: string): void => {
      upstream.destroy();
      if (response.writableEnded) return;
      if (response.headersSent) return void response.destroy();
      response.writeHead(500, ERROR_HEADERS).end(problem);
    };
    const onShutdown = ({ message }: Error): void => fail(message);
    upstream.on('timeout', () => fail('The upstream Consul agent did not respond in time'));
    upstream.on('error', ({ code = 'error' }: NodeJS.ErrnoException) =>
      fail(`The upstream Consul agent is unavailable: ${code}`),
    );
    upstream.on('upgrade', (_reply, socket) => {
      socket.destroy();
      fail(MALFORMED);
    });
    upstream.on('response', (reply) => {
      const { statusCode = 0 } = reply;
      if (statusCode < 200) return fail(MALFORMED);
      // Node chooses the framing for the client's HTTP version: HTTP/1.0 has no chunked encoding.
      const headers = forwardedHeaders({ ...reply.headers, 'transfer-encoding': undefined });
      const isSessionError = session !== undefined && statusCode >= 400;
      if (isSessionError) delete headers['content-length'];
      try {
        response.writeHead(statusCode, headers);
      } catch {
        // Node's parser accepts some headers that its writer rejects.
        return void response.destroy();
      }
      // After an error, pipeline has destroyed both streams, which is all that can be done.
      if (isSessionError) pipeline(reply, explainSessionError, response, () => undefined);
      else pipeline(reply, response, () => undefined);
    });
    response.on('close', () => {
      streams.remove(onShutdown);
      upstream.destroy();
    });
    // An empty write would turn a missing body into a chunked one.
    if (session?.length) upstream.write(session);
    request.pipe(upstream);
    streams.add(onShutdown);
  };
}
