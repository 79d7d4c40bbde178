// A client on `fetch` and WebSocket, or on node:http. Argument: fetch or http. See clients.ts for the
// protocol.
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type IncomingMessage, request as httpRequest } from 'node:http';
import { createInterface } from 'node:readline';
import { inspect } from 'node:util';
import type { Request, Result } from '../clients.ts';

async function read(body: AsyncIterable<Uint8Array> | null, take = Infinity): Promise<string> {
  const chunks: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of body ?? []) {
    chunks.push(chunk);
    length += chunk.length;
    if (length >= take) break;
  }
  return Buffer.concat(chunks, Math.min(length, take)).toString('base64');
}

async function withWebSocket(url: string, text: string): Promise<Result> {
  const socket = new WebSocket(url);
  const { promise, resolve, reject } = Promise.withResolvers<string>();
  socket.addEventListener('open', () => socket.send(text));
  socket.addEventListener('message', ({ data }) => resolve(String(data)));
  socket.addEventListener('close', ({ code }) => reject(new Error(`closed with ${code}`)));
  const body = btoa(await promise);
  socket.close();
  return { status: 101, headers: [], body };
}

async function withFetch(request: Request, data?: Buffer<ArrayBuffer>): Promise<Result> {
  const { url, method } = request;
  // By itself, `fetch` sends this header only to 127.0.0.1 and localhost.
  const headers: Request['headers'] = [...request.headers, ['sec-fetch-mode', 'cors']];
  if (request.websocket) return withWebSocket(url, String(data));
  const body = data && request.chunked ? new Blob([data]).stream() : (data ?? null);
  const response = await fetch(url, { method, headers, body, duplex: 'half', redirect: 'manual' });
  const { status } = response;
  return { status, headers: [...response.headers], body: await read(response.body, request.take) };
}

async function withHttp(request: Request, data?: Buffer): Promise<Result> {
  const sent = httpRequest(request.url, { method: request.method });
  for (const [name, value] of request.headers) {
    if (name === 'Host') sent.setHeader(name, value);
    else sent.appendHeader(name, value);
  }
  if (request.chunked) sent.write(data);
  if (request.expect) {
    sent.setHeader('Expect', '100-continue').setHeader('Content-Length', data?.length ?? 0);
    sent.once('continue', () => sent.end(data)).flushHeaders();
  } else sent.end(request.chunked ? undefined : data);
  const [response] = (await once(sent, 'response')) as [IncomingMessage];
  // After an early response, the rest of the upload may fail.
  sent.on('error', () => undefined);
  const headers = Object.entries(response.headersDistinct).flatMap(([name, values = []]) =>
    values.map((value): [string, string] => [name, value]),
  );
  const body = await read(response, request.take);
  if (!sent.writableEnded) sent.destroy();
  return { status: response.statusCode ?? 0, headers, body };
}

const send = process.argv[2] === 'fetch' ? withFetch : withHttp;
for await (const line of createInterface(process.stdin)) {
  const request = JSON.parse(line) as Request;
  const data = request.upload === undefined ? undefined : readFileSync(request.upload);
  const result = await send(request, data).catch((error: unknown) => ({ error: inspect(error) }));
  console.log(JSON.stringify(result));
}
