// A server without shutdown code: server.js HOST. With a service and options, it uses the SDK.
import { createServer } from 'node:http';

const [host, service, json = '{}'] = process.argv.slice(2);
const server = createServer((request, response) => {
  request.resume();
  if (request.url === '/wrong') response.writeHead(404).end();
  else setTimeout(() => response.end('ok'), 50);
}).listen(8080, host);

const work = ({ signal }: { readonly signal: AbortSignal }): Promise<unknown> =>
  new Promise((resolve) => signal.addEventListener('abort', resolve));

if (service !== undefined) {
  const { rollcall } = await import('../../../../../src/client/sdk.ts');
  const { isActive, ...options } = JSON.parse(json) as { readonly isActive?: boolean };
  await (isActive
    ? rollcall.runActive(service, server, work, options)
    : rollcall.register(service, server, options));
}
