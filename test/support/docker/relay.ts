// An HTTP relay in front of an engine's socket, which injects faults and imitates a newer API.
import { once } from 'node:events';
import { createServer, type IncomingMessage, request, type ServerResponse } from 'node:http';
import { readLines, readText } from '../../../src/integrations/mirror/http-exchange.ts';

export const engineRequest = (
  socketPath: string,
  path: string,
  method = 'GET',
): Promise<IncomingMessage> =>
  new Promise((resolve, reject) => {
    request({ socketPath, path, method, agent: false }, resolve).on('error', reject).end();
  });

/** Removes the fields of events and inspects that version 1.52 no longer has. */
function withoutLegacyFields(text: string): string {
  if (!text.startsWith('{')) return text;
  const json = JSON.parse(text) as Record<string, Record<string, unknown> | undefined>;
  const { Ports, Networks } = json['NetworkSettings'] ?? {};
  const legacy = { status: undefined, id: undefined, from: undefined };
  const NetworkSettings = Networks ? { Ports, Networks } : undefined;
  return JSON.stringify({ ...json, ...legacy, NetworkSettings });
}

export class EngineRelay {
  /** The paths of all requests. */
  readonly paths: string[] = [];
  dropsEvents = false;
  /** Matching requests fail with `failureStatus`. */
  failing: RegExp | undefined;
  failureStatus = 500;
  /** Matching requests get no response. */
  hanging: RegExp | undefined;
  /** If set, the relay announces this version, and serves only 1.52. */
  version: string | undefined;
  readonly socket: string;
  readonly #upstream: string;
  readonly #server = createServer((incoming, response) => {
    this.#forward(incoming, response).catch(() => response.destroy());
  });

  constructor(upstream: string) {
    this.#upstream = upstream;
    this.socket = `${upstream}.relay`;
  }

  get listCount(): number {
    return this.paths.filter((path) => path.includes('/containers/json')).length;
  }

  async listen(): Promise<this> {
    await once(this.#server.listen(this.socket), 'listening');
    return this;
  }

  close(): void {
    this.#server.close().closeAllConnections();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  async #forward({ url = '', method }: IncomingMessage, response: ServerResponse): Promise<void> {
    const { version } = this;
    this.paths.push(url);
    if (this.hanging?.test(url)) return;
    if (this.failing?.test(url)) return void response.writeHead(this.failureStatus).end('injected');
    if (version && !/^\/(?:_ping|v1\.52\/)/.test(url)) return void response.writeHead(400).end();
    const path = version ? url.replace('/v1.52', '') : url;
    const upstream = await engineRequest(this.#upstream, path, method);
    const convert = version ? withoutLegacyFields : String;
    const { 'content-length': _length, connection: _connection, ...headers } = upstream.headers;
    response.once('close', () => upstream.destroy());
    response.writeHead(upstream.statusCode ?? 0, {
      ...headers,
      ...(version && { 'api-version': version }),
    });
    if (!url.includes('/events')) return void response.end(convert(await readText(upstream)));
    response.flushHeaders();
    await readLines(upstream, (line) => {
      if (!this.dropsEvents) response.write(`${convert(line)}\n`);
    });
    response.end();
  }
}
