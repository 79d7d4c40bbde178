// mTLS on the gRPC and HTTP listeners: client authentication, rejection messages and certificate
// reloading.
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { get } from 'node:https';
import { connect, type TLSSocket } from 'node:tls';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { TlsFiles } from '../../../src/shared/net/tls/tls-files.ts';
import { Certificates } from '../../support/certificates.ts';
import { statusCodeOf } from '../../support/http-response.ts';
import { until } from '../../support/poll.ts';
import { callGrpc, clientWith, getHttps } from '../../support/secure-calls.ts';
import { newestLevel } from './grpc/server-fixture.ts';
import { type HttpFixture, startHttpFixture } from './http/http-fixture.ts';

let ours: Certificates;
let others: Certificates;
let http: HttpFixture;
const rejections: string[] = [];
beforeAll(async () => {
  ours = new Certificates();
  others = new Certificates();
  for (const pki of [ours, others]) {
    pki.issue('n1');
    pki.issue('me', { kind: 'client' });
  }
  const files = ours.files('n1', { onRejected: (reason) => rejections.push(reason) });
  const tls = ours.node('n1', { files });
  http = await startHttpFixture({ tls });
});
afterAll(async () => {
  await http[Symbol.asyncDispose]();
  ours[Symbol.dispose]();
  others[Symbol.dispose]();
});

const file = (from: string) => ({ sourceName: 'tls', from });

/** The serial number of the certificate that a listener presents. */
function serialAt(port: number): Promise<string> {
  const { ca, keyPair } = ours.files('me').content;
  return new Promise((resolve, reject) => {
    const socket: TLSSocket = connect({ host: '127.0.0.1', port, ca, ...keyPair }, () => {
      resolve(socket.getPeerCertificate().serialNumber);
      socket.destroy();
    });
    socket.on('error', reject);
  });
}

describe('a node with certificates', () => {
  test('accepts clients certified by its CA, and rejects others with a reason', async () => {
    const { address } = http.env;
    const keyPair = { cert: file(others.path('me.crt')), key: file(others.path('me.key')) };
    const foreign = new TlsFiles({ ca: file(ours.path('ca.crt')), keyPair });
    // Runs concurrently, with enough time for a busy machine: rejected clients retry until the
    // deadline.
    const call = (tls: TlsFiles | undefined, at = address) => callGrpc(tls, at, 4000);
    const results = await Promise.all([
      call(ours.files('me')),
      call(ours.files('n1'), address.replace('127.0.0.1', 'localhost')),
      call(undefined),
      call(ours.files()),
      call(others.files('me')),
      call(foreign),
    ]);
    expect(results).toEqual([
      'in',
      'in',
      expect.stringContaining(' speaks TLS: connect with'),
      expect.stringContaining('requires a client certificate'),
      expect.stringContaining('was not issued by the configured CA'),
      expect.stringContaining(
        'rejected the client certificate, which was issued by a different CA with the same name',
      ),
    ]);
  });

  test('does the same over HTTP', async () => {
    expect(await getHttps(ours.files('me'), http.port)).toBe('200');
    expect(await getHttps(ours.files(), http.port)).toContain('certificate required');
    const plain = await http.fetch('/healthz');
    expect([plain.status, plain.text]).toEqual([400, expect.stringContaining('speaks TLS')]);
  });

  test('rejects pages that a member would have served without TLS', async () => {
    const { ca, keyPair } = ours.files('me').content;
    const statusFor = (origin: string): Promise<number | undefined> => {
      const options = { ca, ...keyPair, headers: { origin }, agent: false };
      return statusCodeOf(get(`https://127.0.0.1:${http.port}/v1/services`, options));
    };
    for (const page of ['n1.example:7402', `127.0.0.1:${http.port}`]) {
      expect([await statusFor(`https://${page}`), await statusFor(`http://${page}`)]).toEqual([
        200, 403,
      ]);
    }
  });

  test('tells an HTTP client that it has reached the gRPC port', async () => {
    const response = await fetch(`http://${http.env.address}/`);
    expect([response.status, await response.text()]).toEqual([
      400,
      expect.stringContaining('this port serves gRPC'),
    ]);
  });

  test('responds to all concurrent plaintext calls', async () => {
    const client = clientWith(undefined, http.env.address, 10_000);
    const calls = Array.from({ length: 20 }, () => client.listServices({}));
    for (const result of await Promise.allSettled(calls)) {
      expect(result).toMatchObject({ reason: { message: expect.stringContaining('speaks TLS') } });
    }
    client.close();
  });

  test("records the client certificate's name with each change", async () => {
    const { node } = http.env;
    const before = node.registry.revision;
    const instance = { service_name: 'a', instance_id: 'a', host: '10.0.0.1', port: 80 };
    for (const name of ['me', 'n1']) {
      const client = clientWith(ours.files(name), http.env.address, 10_000);
      await client.register({ instance: { ...instance, tags: [name] } });
      client.close();
    }
    expect(await getHttps(ours.files('me'), http.port, '/v1/instances/a', 'DELETE')).toBe('200');
    const groups = [...(node.watches.changesAbove(before) ?? [])];
    const actors = groups.flatMap(({ changes }) => changes.map(({ actor }) => actor));
    expect(actors).toEqual(['me', 'node n1', 'me']);
  });

  test('reloads changed files, and keeps the last valid ones if they are invalid', async () => {
    const ports = [Number(http.env.address.split(':').at(-1)), http.port];
    const serials = (): Promise<string[]> => Promise.all(ports.map(serialAt));
    const first = await serials();
    expect(new Set(first).size).toBe(1);

    const key = readFileSync(ours.path('n1.key'));
    writeFileSync(ours.path('n1.key'), readFileSync(ours.path('me.key')));
    await until('a rejection', () => rejections.length > 0);
    expect(rejections).toEqual([
      expect.stringMatching(/n1\.key is not the private key of .*n1\.crt$/),
    ]);
    expect(await serials()).toEqual(first);

    writeFileSync(ours.path('n1.key'), key);
    ours.issue('n1');
    await until('the new certificate on both listeners', async () =>
      (await serials()).every((serial) => serial !== first[0]),
    );
    expect(await callGrpc(ours.files('me'), http.env.address, 10_000)).toBe('in');
  });
});

test('a bundle of two CAs admits clients of both', async () => {
  using old = new Certificates();
  using next = new Certificates();
  old.issue('n1');
  next.issue('me', { kind: 'client' });
  const caller = new TlsFiles({
    ca: file(old.path('ca.crt')),
    keyPair: { cert: file(next.path('me.crt')), key: file(next.path('me.key')) },
  });
  await using server = await startHttpFixture({ tls: old.node('n1') });
  expect(await callGrpc(caller, server.env.address)).not.toBe('in');
  appendFileSync(old.path('ca.crt'), readFileSync(next.path('ca.crt')));
  await until(
    'a client of the new CA',
    async () => (await callGrpc(caller, server.env.address)) === 'in',
  );
});

test('a TLS client learns that a node does not use TLS', async () => {
  await using plain = await startHttpFixture();
  expect(await callGrpc(ours.files('me'), plain.env.address)).toContain('does not use TLS');
});

test('with optional TLS, both listeners serve TLS and plaintext clients, and stop in time', async () => {
  const both = await startHttpFixture({ tls: ours.node('n1', { optional: true }) });
  const { address } = both.env;
  expect(await callGrpc(ours.files('me'), address)).toBe('in');
  expect(await callGrpc(undefined, address)).toBe('in');
  expect(await getHttps(ours.files('me'), both.port)).toBe('200');
  // This connection stays open, as a browser's does.
  expect((await both.fetch('/v1/services')).status).toBe(200);
  const watch = await fetch(`${both.url}/v1/services/a/watch`);
  const unfinished = both.env.registry().watch();
  unfinished.on('error', () => undefined);
  unfinished.write({ selector: {} });
  await new Promise((resolve) => void unfinished.once('data', resolve));
  const began = performance.now();
  await Promise.all([
    both.listener.stop({ graceMs: 5000 }),
    both.env.listener.stop({ graceMs: 5000 }),
    watch.text().catch(() => undefined),
  ]);
  expect(performance.now() - began).toBeLessThan(4000);
  const events = [...both.logged, ...both.env.logged].map(({ event }) => event);
  expect(events.filter((event) => event === 'plain_caller')).toHaveLength(2);
  expect(events).not.toContain('calls_cut_off');
  await both[Symbol.asyncDispose]();
});

test('the first token records the certificate that requested it', async () => {
  await using first = await startHttpFixture({ tls: ours.node('n1') });
  await newestLevel(first.env.node);
  const client = clientWith(ours.files('me'), first.env.address);
  const made = await client.access.bootstrap({ request_id: 'first' });
  expect(made.grant).toMatchObject({ name: 'bootstrap', created_by: 'me' });
  client.close();
});
