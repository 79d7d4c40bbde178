// --tls-client-auth token on a server process: which clients each port admits, before and after
// access control is enabled.
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { connect } from 'node:tls';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { defined } from '../../../src/shared/lib/assert.ts';
import { TlsFiles } from '../../../src/shared/net/tls/tls-files.ts';
import { Certificates } from '../../support/certificates.ts';
import { freePorts } from '../../support/free-ports.ts';
import { runCommands } from '../../support/harness/runbook.ts';
import { pollUntil, until } from '../../support/poll.ts';
import { ProcessCluster, type ProcessNode } from '../../support/process-cluster.ts';
import { callGrpc, clientWith, getHttps } from '../../support/secure-calls.ts';

const file = (from: string) => ({ sourceName: 'tls', from });
const ours = new Certificates();
let cluster: ProcessCluster;
let node: ProcessNode;
const upstream = createServer((_request, response) => response.end('forwarded'));
let http = 0;
let consul = 0;

beforeAll(async () => {
  [http = 0, consul = 0] = await freePorts(2);
  const listeners = [`--listen-http=127.0.0.1:${http}`, `--listen-consul=127.0.0.1:${consul}`];
  await once(upstream.listen(0, '127.0.0.1'), 'listening');
  const { port } = upstream.address() as AddressInfo;
  const flags = [
    '--tls-client-auth=token',
    '--limit-connections=16',
    `--consul-upstream=127.0.0.1:${port}`,
    ...listeners,
  ];
  cluster = await ProcessCluster.start({ nodes: 1, certificates: ours, flags });
  node = defined(cluster.nodes[0], 'one node');
  await pollUntil(
    async () => (await getHttps(ours.files('caller'), consul, '/v1/status/leader')) === '200',
    { what: 'all listeners', timeoutMs: 30_000 },
  );
});
afterAll(async () => {
  await cluster.stop('SIGKILL');
  upstream.close();
  ours[Symbol.dispose]();
});

/** Sends a request over a new connection without a certificate, and returns the response. */
async function exchange(port: number, session?: Buffer) {
  const { ca } = ours.files().content;
  const socket = connect({ host: '127.0.0.1', port, ca, ...(session && { session }) });
  const result = { text: '', session, isResumed: false };
  socket.on('session', (ticket: Buffer) => (result.session = ticket));
  socket.on('secureConnect', () => (result.isResumed = socket.isSessionReused()));
  socket.on('data', (bytes: Buffer) => (result.text += bytes.toString()));
  socket.write('GET /v1/services HTTP/1.1\r\nhost: 127.0.0.1\r\nconnection: close\r\n\r\n');
  await once(socket, 'close').catch((error: Error) => (result.text = error.message));
  return result;
}

test('until access control is on, every port needs a certificate, also in a resumed session', async () => {
  const first = await exchange(http);
  expect(first.text).toMatch(/^HTTP\/1.1 403 [^]*run rollcall token bootstrap/);
  const second = await exchange(http, first.session);
  expect([second.isResumed, second.text]).toEqual([true, first.text]);
  expect(await getHttps(ours.files(), consul, '/v1/catalog/services')).toBe('403');
  expect(await callGrpc(ours.files(), node.clientAddress, 2000)).toContain('token bootstrap');
  expect(await callGrpc(ours.files('caller'), node.clientAddress, 5000)).toBe('in');
});

test('a connection that a browser opens in advance gets its response after the request', async () => {
  const socket = connect({ host: '127.0.0.1', port: http, ca: ours.files().content.ca }).resume();
  await once(socket, 'session');
  // By the end of a second connection, the node has handled the first.
  await exchange(http);
  expect(socket.readableEnded).toBe(false);
  socket.write('GET / HTTP/1.1\r\n\r\n');
  expect(String(await once(socket, 'data'))).toMatch(/^HTTP\/1.1 403/);
});

test('afterwards, a token replaces the certificate, except on the peer port', async () => {
  using admin = clientWith(ours.files('caller'), node.clientAddress, 10_000);
  const { token } = await admin.access.bootstrap({ request_id: 'first' });
  expect(await getHttps(ours.files(), http, '/')).toBe('200');
  expect(await getHttps(ours.files(), http, '/v1/services')).toBe('401');
  expect(await callGrpc(ours.files(), node.clientAddress, 5000)).toContain('no token was sent');
  const forward = (query: string, files = ours.files()) =>
    getHttps(files, consul, `/v1/snapshot${query}`);
  expect([await forward(''), await forward('?token=guess')]).toEqual(['403', '403']);
  expect([await forward(`?token=${token}`), await forward('', ours.files('caller'))]).toEqual([
    '200',
    '200',
  ]);
  const environment = { ROLLCALL_TLS_CA: ours.path('ca.crt'), ROLLCALL_TOKEN: token };
  const commands = `rollcall register --service s --host h --port 1
    curl -sf --cacert "$ROLLCALL_TLS_CA" -H "Authorization: Bearer $ROLLCALL_TOKEN" https://127.0.0.1:${http}/v1/services`;
  expect(await runCommands(commands, [node.clientAddress], { environment })).toContain(
    '"service_name":"s"',
  );
  // Without a request, because a write to the closed connection can discard the alert.
  const port = Number(node.peerAddress.split(':')[1]);
  const peer = connect({ host: '127.0.0.1', port, ca: ours.files().content.ca }).resume();
  await expect(once(peer, 'close')).rejects.toThrow('certificate required');
  // The connection limit recognizes the grant behind TLS, so it ends this loop.
  const sockets = [];
  const request = `GET /v1/services HTTP/1.1\r\nhost: 127.0.0.1\r\nauthorization: ${token}\r\n\r\n`;
  while (sockets.length < 20 && sockets.at(-1)?.destroyed !== true) {
    const socket = connect({ host: '127.0.0.1', port: http, ca: ours.files().content.ca });
    let text = '';
    sockets.push(
      socket.on('error', () => undefined).on('data', (bytes) => (text += String(bytes))),
    );
    socket.write(request.repeat(3));
    await until('three responses', () => socket.destroyed || text.split('200 OK').length === 4);
  }
  expect(sockets.length).toBeLessThanOrEqual(17);
  await Promise.all(sockets.slice(0, -1).map((socket) => once(socket.end(), 'close')));
});

test('an invalid certificate is rejected, not treated as absent', async () => {
  using others = new Certificates();
  others.issue('me', { kind: 'client' });
  ours.issue('elsewhere', { kind: 'client', cluster: 'other' });
  const keyPair = { cert: file(others.path('me.crt')), key: file(others.path('me.key')) };
  for (const files of [
    new TlsFiles({ ca: file(ours.path('ca.crt')), keyPair }),
    ours.files('elsewhere'),
  ]) {
    expect(await getHttps(files, http, '/')).toMatch(/socket hang up|ECONNRESET|EPIPE/);
  }
});
