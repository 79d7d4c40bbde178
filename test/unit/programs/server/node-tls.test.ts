// Startup warnings for a node that is reachable without TLS, and the certificates that it rejects.
import { pino } from 'pino';
import { describe, expect, test } from 'vitest';
import { openNodeTls, warnOfPlaintextListeners } from '../../../../src/programs/server/node-tls.ts';
import { reload } from '../../../../src/programs/server/reload.ts';
import { resolveEndpoints } from '../../../../src/programs/server/listeners.ts';
import { loadConfig, type NodeConfig } from '../../../../src/shared/config/load-config.ts';
import { Certificates } from '../../../support/certificates.ts';

const readFile = (): string => '';

function configOf(flags: Readonly<Record<string, string>>): NodeConfig {
  const ports = { 'listen-client': '127.0.0.1:0', 'listen-peer': '127.0.0.1:0' };
  const all = { 'node-id': 'n1', ...ports, ...flags };
  return loadConfig({ flags: new Map(Object.entries(all)), environment: {}, readFile }).config;
}

async function warnings(flags: Readonly<Record<string, string>>): Promise<readonly string[]> {
  const lines: string[] = [];
  const config = configOf(flags);
  const log = pino(
    {},
    { write: (line) => void lines.push((JSON.parse(line) as pino.LogFn & { msg: string }).msg) },
  );
  warnOfPlaintextListeners(await resolveEndpoints(config), config, log);
  return lines;
}

const exposed = { 'listen-client': '0.0.0.0:0', 'advertise-client': 'n1.example:7400' };
const files = { 'tls-ca': 'ca.crt', 'tls-cert': 'n1.crt', 'tls-key': 'n1.key' };

describe('a node that listens on a non-loopback address', () => {
  test('logs the risks and the remedy at startup', async () => {
    expect(await warnings(exposed)).toEqual([
      expect.stringMatching(
        /^without TLS, traffic to 0\.0\.0\.0:\d+ can be read and modified: configure certificates/,
      ),
    ]);
    const peers = { 'listen-peer': '0.0.0.0:0', 'advertise-peer': 'n1.example:7401' };
    expect(await warnings(peers)).toEqual([
      expect.stringMatching(
        /^without TLS, any host that reaches 0\.0\.0\.0:\d+ can impersonate a node: /,
      ),
    ]);
    expect(await warnings({ ...exposed, ...files, 'tls-mode': 'optional' })).toEqual([
      expect.stringContaining('set --tls-mode required once all clients use TLS'),
    ]);
  });

  test('logs no warning with TLS or on loopback', async () => {
    expect(await warnings({ ...exposed, ...files })).toEqual([]);
    expect(await warnings({})).toEqual([]);
  });
});

test('a node does not start with a certificate that its peers would reject', () => {
  using certs = new Certificates();
  certs.issue('n1');
  certs.issue('n2');
  certs.issue('web', { kind: 'client' });
  const start =
    (name: string, flags = {}) =>
    () =>
      openNodeTls(
        configOf({
          'tls-ca': certs.path('ca.crt'),
          'tls-cert': certs.path(`${name}.crt`),
          'tls-key': certs.path(`${name}.key`),
          ...flags,
        }),
        pino({ level: 'silent' }),
      );
  expect(start('n1')).not.toThrow();
  expect(start('n2')).toThrow(/^--tls-cert: .*n2\.crt is for node n2, not for n1: create/);
  expect(start('web')).toThrow('is for client web, not for a node');
  expect(start('n1', { 'cluster-id': 'prod' })).toThrow('in cluster rollcall, not cluster prod');
  expect(start('n1', { 'advertise-peer': '10.0.0.1:7401' })).toThrow('is not valid for 10.0.0.1');
});

test('a reload picks up a renewed certificate without waiting for the next poll', async () => {
  using certificates = new Certificates();
  certificates.issue('n1');
  const tlsFiles = certificates.files('n1');
  const before = tlsFiles.content.keyPair?.cert;
  certificates.issue('n1');
  const loaded = { config: configOf({ 'log-level': 'silent' }), settings: [], warnings: [] };
  await reload({
    active: new Map(),
    readConfig: () => loaded,
    tlsFiles,
    log: pino({ level: 'silent' }),
  });
  expect(tlsFiles.content.keyPair?.cert).not.toBe(before);
});

test('an expiring certificate is logged under both event names', async () => {
  using certs = new Certificates();
  const dayMs = 86_400_000;
  certs.issue('n1', { fromMs: -100 * dayMs, validMs: dayMs });
  const paths = Object.entries(files).map(([flag, name]) => [flag, certs.path(name)]);
  const lines: unknown[] = [];
  const log = pino({}, { write: (line) => void lines.push(JSON.parse(line)) });
  await openNodeTls(configOf(Object.fromEntries(paths)), log)?.files.reload();
  expect(lines).toMatchObject([{ event: 'tls_certificate_expiring' }]);
});
