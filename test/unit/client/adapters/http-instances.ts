// Local HTTP test instances that respond with their name, and faulty variants.
import { createServer, type RequestListener, type Server } from 'node:http';
import { freePorts } from '../../../support/free-ports.ts';

export interface HttpInstance extends AsyncDisposable {
  readonly address: string;
  readonly server: Server;
  /** The requests received, as in `GET /path`. */
  readonly seen: string[];
}

export async function serve(handler: RequestListener, givenPort?: number): Promise<HttpInstance> {
  const seen: string[] = [];
  const server = createServer((request, response) => {
    seen.push(`${request.method} ${request.url}`);
    handler(request, response);
  });
  const [port = 0] = givenPort === undefined ? await freePorts(1) : [givenPort];
  await new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve));
  return {
    address: `127.0.0.1:${port}`,
    server,
    seen,
    async [Symbol.asyncDispose]() {
      server.closeAllConnections();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}

export const named = (name: string, port?: number): Promise<HttpInstance> =>
  serve((_request, response) => response.end(name), port);

/** A local address with no listener. */
export async function deadPort(): Promise<string> {
  const [port] = await freePorts(1);
  return `127.0.0.1:${port}`;
}
