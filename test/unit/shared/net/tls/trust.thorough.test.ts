// Which CAs the outgoing connections trust.
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { Certificates } from '../../../../support/certificates.ts';
import { repositoryRoot } from '../../../../support/repository-root.ts';
import { callGrpc } from '../../../../support/secure-calls.ts';
import { startHttpFixture } from '../../../api/http/http-fixture.ts';

test('a node and its client accept an intermediate CA without its root, and no other CA', async () => {
  using certs = new Certificates();
  using others = new Certificates();
  for (const one of [certs, others]) {
    one.makeIntermediate();
    one.issue('n1');
  }
  await using node = await startHttpFixture({ tls: certs.node('n1') });
  expect(await callGrpc(certs.files('n1'), node.env.address, 10_000)).toBe('in');
  expect(await callGrpc(others.files('n1'), node.env.address)).toContain('certificate');
});

test("without a configured CA, the host's trust store counts", async () => {
  using certs = new Certificates();
  certs.issue('server');
  const read = (name: string): string => readFileSync(certs.path(name), 'utf8');
  const tls = { cert: read('server.crt'), key: read('server.key') };
  await using server = createServer(tls, (_, response) => response.writeHead(418).end());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const from = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  mkdirSync(certs.path('store'));
  const corrupt = '-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n';
  writeFileSync(certs.path('store/bundle'), corrupt + read('ca.crt'));
  const main = `${repositoryRoot()}/dist/cli/main.js`;
  const args = [main, 'mirror', 'consul', from, '--dry-run'];
  const errorWith = (env: NodeJS.ProcessEnv): Promise<string> =>
    promisify(execFile)(process.execPath, args, { env }).then(String, String);
  const stores = [
    {},
    { SSL_CERT_FILE: certs.path('store/bundle') },
    { SSL_CERT_DIR: certs.path('store') },
  ];
  expect(await Promise.all(stores.map(errorWith))).toEqual([
    expect.stringContaining('check --from-tls-ca'),
    expect.stringContaining('418'),
    expect.stringContaining('418'),
  ]);
});
