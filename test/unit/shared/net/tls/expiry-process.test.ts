// A node reports certificates that expire soon, as problems and as metrics, until they are renewed.
import { get } from 'node:https';
import { text } from 'node:stream/consumers';
import { expect, test } from 'vitest';
import { Certificates } from '../../../../support/certificates.ts';
import { freePorts } from '../../../../support/free-ports.ts';
import { responseTo } from '../../../../support/http-response.ts';
import { until } from '../../../../support/poll.ts';
import { ProcessCluster } from '../../../../support/process-cluster.ts';

const HOUR_MS = 3_600_000;

test('a node certificate and a CA in the last fifth of their lifetime', async () => {
  using certificates = new Certificates({ fromMs: -10 * HOUR_MS, validMs: HOUR_MS });
  const [port] = await freePorts(1);
  const flags = [`--listen-http=127.0.0.1:${port}`];
  await using cluster = await ProcessCluster.start({ nodes: 1, certificates, flags });
  const node = await cluster.waitForLeader();
  const { ca, keyPair } = certificates.files('caller').content;
  const options = { ca, ...keyPair, agent: false };
  const metrics = (): Promise<string> =>
    responseTo(get(`https://127.0.0.1:${port}/metrics`, options)).then(text);
  const expiryOf = (name: string): number => Date.parse(certificates.read(name).validTo) / 1000;

  expect((await node.status()).problems).toEqual([
    expect.stringMatching(/^the TLS certificate of this node expires at .* UTC: renew it/),
    expect.stringMatching(/^the CA certificate .* expires at .* UTC: rotate the CA/),
  ]);
  await until('readiness', async () => (await metrics()).includes('\nrollcall_ready 1\n'), 30_000);
  expect((await metrics()).split('\n')).toEqual(
    expect.arrayContaining([
      'rollcall_tls_certificates_expiring 2',
      `rollcall_tls_certificate_expiry_timestamp_seconds{certificate="node"} ${expiryOf('n1')}`,
      `rollcall_tls_certificate_expiry_timestamp_seconds{certificate="ca"} ${expiryOf('ca')}`,
    ]),
  );

  certificates.issue('n1', { fromMs: -HOUR_MS });
  node.signal('SIGHUP');
  await until('the renewal', async () => (await node.status()).problems.length === 1, 30_000);
  expect(await metrics()).toContain('\nrollcall_tls_certificates_expiring 1\n');
});
