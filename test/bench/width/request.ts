// Sends a request to the HTTP API or the Consul-compatible API, and reads all of its pages.
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { Agent, request } from 'node:https';
import { expand, type Fixture, tokenOf } from './fixture.ts';
import type { Action } from './sample.ts';

interface RequestOptions {
  readonly body?: unknown;
  /** Default: any status below 400. */
  readonly status?: number;
  /** Text that the response must have. */
  readonly has?: string;
  /** The token's file. Default: that of the admin. */
  readonly as?: 'reader';
  /** For a stream: it is closed once a chunk has this text. */
  readonly until?: string;
  /** Further pages are not read. */
  readonly firstPage?: true;
}

const agent = new Agent({ keepAlive: true });

async function send(
  fixture: Fixture,
  method: string,
  url: URL,
  { body, status, has = '', as, until }: RequestOptions,
): Promise<string> {
  const ca = readFileSync(fixture.certificates.path('ca.crt'));
  const headers = { authorization: `Bearer ${tokenOf(fixture, as)}` };
  const sent = request(url, { method, agent, ca, headers }).end(JSON.stringify(body));
  const [response] = (await once(sent, 'response')) as [IncomingMessage];
  let text = '';
  for await (const chunk of response.setEncoding('utf8') as AsyncIterable<string>) {
    text += chunk;
    if (until !== undefined && chunk.includes(until)) break;
  }
  const { statusCode = 0 } = response;
  const isExpected = status === undefined ? statusCode < 400 : statusCode === status;
  if (!isExpected || !text.includes(has))
    throw new Error(`${method} ${url.pathname}: ${statusCode} ${text.slice(0, 300)}`);
  return text;
}

const requestTo =
  (listener: 'http' | 'consul', prefix: string) =>
  (line: string, options: RequestOptions = {}): Action => ({
    label: `${prefix}${line}${options.as === undefined ? '' : ` as ${options.as}`}`,
    async run(fixture) {
      const [method = '', path = ''] = expand(fixture, line).split(/ (.*)/);
      const url = new URL(path, `https://${fixture.addresses[listener]}`);
      for (let resultBytes = 0; ;) {
        const text = await send(fixture, method, url, options);
        resultBytes += text.length;
        const [, token] = /"next_page_token":"([^"]+)"/.exec(text) ?? [];
        if (token === undefined || options.firstPage) return { resultBytes };
        url.searchParams.set('page_token', token);
      }
    },
  });

/** `line` is a method and a path, such as `GET /v1/services`. */
export const http = requestTo('http', '');
export const consul = requestTo('consul', 'Consul ');
