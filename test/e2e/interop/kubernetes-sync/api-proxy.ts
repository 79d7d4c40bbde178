// Like `kubectl proxy`, adds a token to plain HTTP requests. It can also end the watches and delay
// their successors, until the API server no longer has the history that they ask for.
import { readFileSync } from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { request } from 'node:https';
import { listenLocally } from '../../../support/free-ports.ts';
import type { KubernetesCluster } from '../../../support/kubernetes.ts';

export interface ApiProxy extends Disposable {
  readonly address: string;
  /** How many watches the API server has ended with 410 Gone. */
  gone(): number;
  /** Returns the function that lets the watches continue. */
  pauseWatches(): () => void;
}

export async function startApiProxy(
  kubernetes: KubernetesCluster,
  token: string,
): Promise<ApiProxy> {
  const ca = readFileSync(kubernetes.caFile);
  const watches = new Set<() => void>();
  let resumed = Promise.resolve();
  let gone = 0;
  const forward = (incoming: IncomingMessage, response: ServerResponse, isWatch: boolean): void => {
    const headers = { ...incoming.headers, authorization: `Bearer ${token}` };
    const outgoing = request(kubernetes.url + incoming.url, {
      method: incoming.method,
      headers,
      ca,
    });
    const fail = (): void => {
      if (!response.writableEnded) response.destroy();
    };
    response.once('close', () => outgoing.destroy());
    incoming.pipe(outgoing.on('error', fail)).once('response', (upstream: IncomingMessage) => {
      response.writeHead(upstream.statusCode ?? 502).flushHeaders();
      upstream.on('error', fail).pipe(response);
      if (!isWatch) return;
      upstream.on('data', (chunk) => (gone += Number(String(chunk).includes('"code":410'))));
      watches.add(() => {
        upstream.unpipe(response);
        response.end();
      });
    });
  };
  const server = createServer((incoming, response) => {
    const isWatch = incoming.url?.includes('watch=true') === true;
    if (isWatch) void resumed.then(() => forward(incoming, response, true));
    else forward(incoming, response, false);
  });
  return {
    address: `127.0.0.1:${await listenLocally(server)}`,
    gone: () => gone,
    pauseWatches() {
      const pause = Promise.withResolvers<void>();
      resumed = pause.promise;
      for (const end of watches) end();
      watches.clear();
      return pause.resolve;
    },
    [Symbol.dispose]() {
      server.close().closeAllConnections();
    },
  };
}
