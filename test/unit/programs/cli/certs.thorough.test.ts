// `rollcall certs`: Node's TLS and openssl accept the certificates for their hosts, and existing
// files are never lost.
import { execFileSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { chmodSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect, createServer } from 'node:tls';
import { describe, expect, test } from 'vitest';
import { writeCertAndKey } from '../../../../src/programs/cli/certificate-files.ts';
import { run } from '../../../support/cli-run.ts';
import { listenLocally } from '../../../support/free-ports.ts';
import { tempDirForEach } from '../../../support/hooks.ts';
import { requireProgram } from '../../../support/required-program.ts';

const dir = tempDirForEach('certs');

const certs = (line: string) => run(['certs', ...line.split(' '), '--dir', dir]);

const openssl = (line: string): string =>
  execFileSync('openssl', line.split(' '), { cwd: dir, encoding: 'utf8', stdio: 'pipe' });

const read = (name: string): string => readFileSync(join(dir, name), 'utf8');
const modeOf = (name: string): number => statSync(join(dir, name)).mode & 0o777;
const namesIn = (name: string): string => new X509Certificate(read(name)).subjectAltName ?? '';

/**
 * Runs an mTLS handshake for `host` with the `server` and `client` certificates. Returns either
 * side's error, or '' on success.
 */
async function handshake(host: string, server: string, client: string): Promise<string> {
  const pair = (name: string) => ({ cert: read(`${name}.crt`), key: read(`${name}.key`) });
  const ca = read('ca.crt');
  const tlsServer = createServer({ ...pair(server), ca, requestCert: true }, (socket) =>
    socket.end('in'),
  );
  const port = await listenLocally(tlsServer);
  try {
    return await new Promise((resolve) => {
      tlsServer.on('tlsClientError', (error) => resolve(error.message));
      const socket = connect({ port, ca, ...pair(client), host: '127.0.0.1', servername: host });
      socket.on('data', () => resolve(''));
      socket.on('error', (error) => resolve(error.message));
    });
  } finally {
    await new Promise((resolve) => void tlsServer.close(resolve));
  }
}

describe('rollcall certs', () => {
  test('creates a CA, and node and client certificates that trust each other', async () => {
    expect(await certs('init')).toMatchObject({ exitCode: 0, err: '' });
    const issued = await certs('issue n1 --host 10.0.0.1,N1.Example --host [fd00::1]');
    expect(issued.exitCode).toBe(0);
    expect(issued.out).toContain(`${dir}/n1.crt for node "n1", valid until `);
    await certs('issue web --client');
    expect(['ca.key', 'n1.key', 'web.key'].map(modeOf)).toEqual([0o600, 0o600, 0o600]);
    expect(namesIn('n1.crt')).toContain('URI:spiffe://rollcall/node/n1');
    expect(namesIn('web.crt')).toBe('URI:spiffe://rollcall/client/web');
    expect(await handshake('n1.example', 'n1', 'web')).toBe('');
    expect(await handshake('localhost', 'n1', 'n1')).toBe('');
    expect(await handshake('n2.example', 'n1', 'web')).toContain("does not match certificate's");
    expect(await handshake('web', 'web', 'n1')).toContain('unsuitable certificate purpose');
  });

  test('passes openssl verification, also with an external RSA key', async (context) => {
    requireProgram(context, 'openssl');
    await certs('init');
    await certs('issue n1 --host fd00::1');
    const strict = 'verify -x509_strict -purpose sslserver -verify_ip fd00::1 -CAfile ca.crt';
    expect(openssl(`${strict} n1.crt`)).toBe('n1.crt: OK\n');
    const usage = '-addext keyUsage=critical,keyCertSign';
    openssl(`req -x509 -newkey rsa:2048 -nodes -subj /O=Ours ${usage} -keyout ca.key -out ca.crt`);
    expect(() => openssl(`${strict} n1.crt`)).toThrow('verification failed');
    expect((await certs('issue n1 --replace')).exitCode).toBe(0);
    expect(openssl(`${strict} n1.crt`)).toBe('n1.crt: OK\n');
  });

  test('never overwrites files silently, and renews a certificate for the same hosts', async () => {
    await certs('init');
    await certs('issue n1 --host n1.example');
    const before = readdirSync(dir).map(read);
    const again = await certs('init');
    expect(again.exitCode).toBe(1);
    expect(again.err).toContain(`${dir}/ca.key already exists: choose`);
    expect((await certs('issue n1')).err).toContain('use --replace to overwrite it');
    expect(readdirSync(dir).map(read)).toEqual(before);

    const names = namesIn('n1.crt');
    expect((await certs('issue n1 --replace --days 30d')).exitCode).toBe(0);
    expect(namesIn('n1.crt')).toBe(names);
    expect(readdirSync(dir)).toEqual(['ca.crt', 'ca.key', 'n1.crt', 'n1.key']);
    expect(readdirSync(dir).map(read)).not.toEqual(before);
    await certs('issue web --client');
    await certs('issue web --replace');
    expect(namesIn('web.crt')).toBe('URI:spiffe://rollcall/client/web');
  });

  test('replaces a corrupt certificate once its subject is specified', async () => {
    await certs('init');
    await certs('issue n1');
    writeFileSync(join(dir, 'n1.crt'), 'garbage');
    const failed = await certs('issue n1 --replace');
    expect(failed).toMatchObject({
      exitCode: 1,
      err: expect.stringContaining(': use --replace with --host or --client'),
    });
    expect((await certs('issue n1 --replace --host n1.example')).exitCode).toBe(0);
    expect(namesIn('n1.crt')).toContain('n1.example');
  });

  test('uses the cluster id of the CA', async () => {
    await certs('init --cluster-id prod');
    await certs('issue n1');
    expect(namesIn('n1.crt')).toContain('URI:spiffe://prod/node/n1');
    await certs('issue n1 --replace');
    expect(namesIn('n1.crt')).toContain('URI:spiffe://prod/node/n1');
    const { exitCode, err } = await certs('issue n2 --cluster-id test');
    expect([exitCode, err]).toEqual([
      2,
      expect.stringContaining('this CA belongs to cluster prod'),
    ]);
  });

  test('issues no certificate that outlives the CA', async () => {
    await certs('init --days 10');
    const { out } = await certs('issue n1 --json');
    const json = JSON.parse(out) as Record<string, string>;
    expect(json).toMatchObject({ certificate: `${dir}/n1.crt`, key: `${dir}/n1.key` });
    const end = new X509Certificate(read('ca.crt')).validTo;
    expect(new X509Certificate(read('n1.crt')).validTo).toBe(end);
    expect(Number(json['expires_at_ms'])).toBe(Date.parse(end));
  });

  test.for([
    [
      'issue n1',
      1,
      'ca.crt does not exist: pass the directory of your CA with --dir, or create a CA',
    ],
    ['issue ca', 2, `name: "ca" is reserved for the CA`],
    ['issue N_1', 2, 'name: "N_1" is not a valid name: use n-1'],
    ['issue n1 --host https://n1:7400', 2, '--host: "https://n1:7400" has a scheme: use n1'],
    ['issue web --client --host web', 2, '--host: cannot be combined with --client'],
    ['init --cluster-id Prod_1', 2, '--cluster-id: "Prod_1" is not a valid name'],
    ['init --days 0', 2, 'It must be 1 to 7300 days, or a time like 1y.'],
  ] as const)('rejects %s with a suggested fix', async ([line, exitCode, message]) => {
    const result = await certs(line);
    expect(result).toMatchObject({ exitCode, out: '' });
    expect(result.err).toContain(message);
    expect(readdirSync(dir)).toEqual([]);
  });

  test('names the invalid file', async () => {
    await certs('init');
    await certs('issue n1');
    const key = join(dir, 'ca.key');
    chmodSync(key, 0o600);
    execFileSync('cp', [join(dir, 'n1.key'), key]);
    expect((await certs('issue n2')).err).toContain(`${key} is not the key of ${dir}/ca.crt`);
  });
});

test.for([
  '::ffff:127.0.0.9',
  '64:ff9b::10.1.2.3',
  '1:2:3:4:5:6:10.0.0.1',
  '2001:DB8::',
  '1:0:0:2::3',
])('certifies the IPv6 address %s, also when the certificate is replaced', async (address) => {
  await certs('init');
  for (const line of [`issue n1 --host ${address}`, 'issue n1 --replace']) {
    expect(await certs(line)).toMatchObject({ exitCode: 0 });
    expect(new X509Certificate(read('n1.crt')).checkIP(address)).toBe(address);
  }
});

test.for([
  ['n1.crt', 'n1.key'],
  ['n1.key', 'n1.crt'],
] as const)('if %s cannot be replaced, %s stays as it was', ([blocked, other]) => {
  const write = () => writeCertAndKey(dir, 'n1', { certificate: 'new', key: 'new' }, true);
  mkdirSync(join(dir, blocked));
  expect(write).toThrow('is a directory');
  expect(readdirSync(dir)).toEqual([blocked]);
  writeFileSync(join(dir, other), 'old');
  expect(write).toThrow('is a directory');
  expect(read(other)).toBe('old');
});
