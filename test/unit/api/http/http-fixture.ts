// Test fixture: a real node with HTTP and gRPC servers, so that their responses can be compared.
import { dnsMetrics } from '../../../../src/integrations/dns/counters.ts';
import { XdsCounters, xdsMetrics } from '../../../../src/integrations/xds/counters.ts';
import { createHttpServer, type HttpListenerOptions } from '../../../../src/api/http/server.ts';
import type { Listener } from '../../../../src/api/listener/listener.ts';
import { listenAtHost } from '../../../../src/core/transport/host-listener.ts';
import { defaultLimits } from '../../../support/default-limits.ts';
import { listenerContext } from '../contexts.ts';
import { type ServerFixture, startFixture, type FixtureOptions } from '../grpc/server-fixture.ts';

export interface HttpFixtureOptions extends FixtureOptions {
  readonly origins?: readonly string[];
  readonly hosts?: readonly string[];
  /** Adds the listener to this running node, which the caller stops. */
  readonly env?: ServerFixture;
}

interface HttpReply {
  readonly status: number;
  readonly headers: Headers;
  readonly text: string;
  /** The parsed body, if it is JSON. */
  readonly json: never;
}

export interface HttpFixture extends AsyncDisposable {
  readonly env: ServerFixture;
  readonly listener: Listener;
  readonly port: number;
  readonly url: string;
  readonly logged: readonly Record<string, unknown>[];
  fetch(path: string, init?: RequestInit): Promise<HttpReply>;
  /** Sends a body as JSON, or unchanged if it is already encoded. */
  send(
    method: string,
    path: string,
    body?: unknown,
    headers?: Record<string, string>,
  ): Promise<HttpReply>;
}

export async function startHttpFixture(
  options: HttpFixtureOptions = {},
  createServer: (options: HttpListenerOptions) => Promise<Listener> = createHttpServer,
): Promise<HttpFixture> {
  const env = options.env ?? (await startFixture(options));
  const logged: Record<string, unknown>[] = [];
  const listener = await createServer({
    ...listenerContext(env.node, (line) => logged.push(JSON.parse(line))),
    limits: { ...defaultLimits, ...options.limits },
    connections: env.connections,
    ...(options.unread && { unread: options.unread }),
    requests: options.requests,
    integrationMetrics: [dnsMetrics(undefined), xdsMetrics(new XdsCounters())],
    origins: options.origins ?? [],
    hosts: options.hosts,
    listen: listenAtHost,
    tls: options.tls,
  });
  const port = await listener.listen({ host: '127.0.0.1', port: 0 });
  const url = `http://127.0.0.1:${port}`;
  const request = async (path: string, init: RequestInit = {}): Promise<HttpReply> => {
    const response = await fetch(`${url}${path}`, init);
    const text = await response.text();
    const type = response.headers.get('content-type') ?? '';
    const isJson = type.startsWith('application/json') && text !== '';
    const json = (isJson ? JSON.parse(text) : undefined) as never;
    return { status: response.status, headers: response.headers, text, json };
  };
  return {
    env,
    listener,
    port,
    url,
    logged,
    fetch: request,
    send: (method, path, body, headers = {}) =>
      request(path, {
        method,
        headers,
        ...(body === undefined ? {} : { body: bytesOf(body) }),
      }),
    async [Symbol.asyncDispose]() {
      await listener.stop({ graceMs: 200 });
      if (options.env === undefined) await env[Symbol.asyncDispose]();
    },
  };
}

const bytesOf = (body: unknown): string | Uint8Array<ArrayBuffer> =>
  body instanceof Uint8Array
    ? new Uint8Array(body)
    : typeof body === 'string'
      ? body
      : JSON.stringify(body);
