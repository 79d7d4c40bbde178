// A second router with other conventions, such as a Consul-compatible API needs.
import { pino } from 'pino';
import { expect, test } from 'vitest';
import { digestOfToken, TOKEN_BYTES, formatToken } from '../../../../src/api/auth/credentials.ts';
import { headerOf, route } from '../../../../src/api/http/call.ts';
import { createRouting } from '../../../../src/api/http/routing.ts';
import { objectSchema, customSchema } from '../../../../src/api/http/schema.ts';
import { toHttpFailure } from '../../../../src/api/http/status.ts';
import { httpProtocol } from '../../../../src/api/listener/http-protocol.ts';
import { createListener } from '../../../../src/api/listener/listener.ts';
import { systemClock } from '../../../../src/programs/server/system-clock.ts';
import { listenAtHost } from '../../../../src/core/transport/host-listener.ts';
import { listenerContext } from '../contexts.ts';
import { startFixture } from '../grpc/server-fixture.ts';

const echo = route({
  method: 'PUT',
  path: '/echo',
  summary: 'Returns what the router passed to the handler.',
  query: objectSchema({}),
  body: customSchema((text) => text, {}, 'Any text.'),
  responseType: '',
  handle: async ({ body, request, caller }) => ({
    body: JSON.stringify({
      body,
      type: request.headers['content-type'],
      token: caller.credentials.token,
      timeoutMinutes: Math.round(
        ((caller.shortWaitOptions.deadline ?? 0) - systemClock.now()) / 60_000,
      ),
    }),
  }),
});

test('a router uses its own prefix, body parser, errors, token header and timeout', async () => {
  await using fixture = await startFixture();
  const { node, connections } = fixture;
  const shared = { clock: systemClock, log: pino({ level: 'silent' }) };
  const onRequest = await createRouting({
    context: listenerContext(node, () => undefined),
    origins: { allowed: [], members: () => [], memberAddresses: () => [] },
    prefixes: [{ path: '/v2', bareLists: false }],
    ignoreContentType: false,
    *parseBody(bytes) {
      yield bytes.length;
      return bytes.toString();
    },
    errorResponse: (error) => ({
      statusCode: toHttpFailure(error).statusCode,
      headers: { 'content-type': 'text/plain' },
      body: 'failed',
    }),
    tokenOf: (request) => headerOf(request, 'x-consul-token'),
    timeoutMs: 600_000,
    routes: [echo],
    rootRoutes: [],
  });
  const listener = createListener(
    { ...shared, node, connections, listen: listenAtHost },
    httpProtocol({ onRequest, malformedResponse: () => '', endStreams: () => undefined }),
  );
  const url = `http://127.0.0.1:${await listener.listen({ host: '127.0.0.1', port: 0 })}`;
  try {
    const token = formatToken(new Uint8Array(TOKEN_BYTES));
    const headers = {
      'x-consul-token': token,
      authorization: 'ignored',
      'content-type': 'text/csv',
    };
    const put = (path: string) => fetch(`${url}${path}`, { method: 'PUT', headers, body: 'a,b' });
    expect(await (await put('/v2/echo')).json()).toEqual({
      body: 'a,b',
      type: 'text/csv',
      token: { kind: 'token', digest: digestOfToken(token) },
      timeoutMinutes: 10,
    });
    const missing = await put('/v1/echo');
    expect(missing.status).toBe(404);
    expect(missing.headers.get('content-type')).toBe('text/plain');
    expect(await missing.text()).toBe('failed');
  } finally {
    await listener.stop({ graceMs: 200 });
  }
});
