// Loading and reloading of TLS files, and the events and errors that are reported.
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { TlsFiles } from '../../../../../src/shared/net/tls/tls-files.ts';
import { Certificates } from '../../../../support/certificates.ts';
import { pollUntil } from '../../../../support/poll.ts';

const DAY_MS = 86_400_000;

test('warns in the last fifth of the validity period until the certificate is renewed', async () => {
  using certs = new Certificates();
  certs.issue('n1', { fromMs: -41 * DAY_MS, validMs: 10 * DAY_MS });
  const seen: string[] = [];
  const stop = certs
    .files('n1', {
      onExpiring: (until) => seen.push(`ends ${until}`),
      onChanged: () => seen.push('changed'),
    })
    .subscribe(() => undefined);
  try {
    await pollUntil(() => seen.length > 0, { what: 'a warning' });
    certs.issue('n1', { fromMs: -39 * DAY_MS, validMs: 10 * DAY_MS });
    await pollUntil(() => seen.includes('changed'), { what: 'a change' });
    expect(seen).toEqual([expect.stringMatching(/^ends .+ GMT$/), 'changed']);
  } finally {
    stop();
  }
});

test('reports invalid files once, but not a pair that is only half replaced', async () => {
  using certs = new Certificates();
  certs.issue('n1');
  certs.issue('next');
  const seen: string[] = [];
  const write = (kind: 'crt' | 'key', text = readFileSync(certs.path(`next.${kind}`), 'utf8')) =>
    writeFileSync(certs.path(`n1.${kind}`), text);
  const events = {
    onRejected: (reason: string) => seen.push(reason.replace(/^.* is/, 'is')),
    onChanged: () => seen.push('changed'),
  };
  const files = certs.files('n1', events);
  const reread = async (): Promise<readonly string[]> => {
    await files.reload();
    return seen.splice(0);
  };
  write('key');
  expect(await reread()).toEqual([]);
  write('crt');
  expect(await reread()).toEqual(['changed']);
  write('crt', 'soon');
  expect(await reread()).toEqual([]);
  expect(await reread()).toEqual([expect.stringContaining('is not a PEM certificate')]);
  expect(await reread()).toEqual([]);
});

test('an error names the unusable file and the problem', () => {
  using certs = new Certificates();
  certs.issue('n1');
  certs.issue('old', { validMs: -1000 });
  const file = (name: string) => ({ sourceName: '--tls', from: certs.path(name) });
  const open = (ca: string, cert: string, key: string) => () =>
    new TlsFiles({ ca: file(ca), keyPair: { cert: file(cert), key: file(key) } });
  expect(open('ca.crt', 'n1.crt', 'n1.key')).not.toThrow();
  expect(open('none', 'n1.crt', 'n1.key')).toThrow(/^--tls: .*none cannot be read: no such file$/);
  expect(open('ca.crt', 'n1.key', 'n1.crt')).toThrow(
    /n1\.key is not a PEM certificate, but a private key$/,
  );
  expect(open('ca.crt', 'n1.crt', 'n1.crt')).toThrow(
    /n1\.crt is not a PEM private key, but a certificate$/,
  );
  expect(open('ca.crt', 'old.crt', 'old.key')).toThrow(/old\.crt is not valid after .* GMT$/);
});

test('a leaf certificate listed after its intermediates is moved first', () => {
  using certs = new Certificates();
  certs.issue('n1');
  const [ca, own] = ['ca.crt', 'n1.crt'].map((name) => readFileSync(certs.path(name), 'utf8'));
  writeFileSync(certs.path('n1.crt'), `${ca}${own}`);
  expect(certs.files('n1').content.keyPair?.cert).toBe(`${own}${ca}`);
});

test('an encrypted key is rejected with instructions to decrypt it', () => {
  using certs = new Certificates();
  certs.issue('n1');
  const key = createPrivateKey(readFileSync(certs.path('n1.key')));
  for (const type of ['pkcs8', 'sec1'] as const) {
    const pem = key.export({ type, format: 'pem', cipher: 'aes-256-cbc', passphrase: 'x' });
    writeFileSync(certs.path('n1.key'), pem);
    expect(() => certs.files('n1')).toThrow(/n1\.key is encrypted, .* openssl pkey -in OLD/);
  }
});

test.for<[string, (pem: string) => string]>([
  ['without its first dash', (pem) => pem.slice(1)],
  ['with the dashes of a word processor', (pem) => pem.replaceAll('-----', '—–')],
  ['without its first line', (pem) => pem.slice(pem.indexOf('\n') + 1)],
  ['as one line without its PEM markers', (pem) => pem.split('\n').slice(1, -2).join('')],
])('a key pasted %s does not appear in the error', ([, copied]) => {
  using certs = new Certificates();
  certs.issue('n1');
  const file = (kind: 'crt' | 'key') => readFileSync(certs.path(`n1.${kind}`), 'utf8');
  const key = { sourceName: '--tls-key', from: copied(file('key')) };
  const keyPair = { cert: { sourceName: '--tls-cert', from: file('crt') }, key };
  const ca = { sourceName: '--tls-ca', from: certs.path('ca.crt') };
  expect(() => new TlsFiles({ ca, keyPair })).toThrow(
    /^--tls-key: the value is not a PEM private key: expected -----BEGIN PRIVATE KEY-----$/,
  );
});

test('an expired CA is accepted alongside a valid one', () => {
  using old = new Certificates({ validMs: -1000 });
  using next = new Certificates();
  next.issue('n1');
  const [expired, good] = [old, next].map((certs) => readFileSync(certs.path('ca.crt'), 'utf8'));
  expect(() => old.files()).toThrow(/ca\.crt is not valid after/);
  for (const both of [`${expired}${good}`, `${good}${expired}`]) {
    writeFileSync(next.path('ca.crt'), both);
    expect(next.files('n1').content.ca).toBe(both);
  }
});

test.for<[string, (pem: string) => string, string]>([
  ['escaped newlines', (pem) => pem.replaceAll('\n', '\\n'), 'line breaks are missing or escaped'],
  ['no newlines', (pem) => pem.replaceAll('\n', ''), 'line breaks are missing or escaped'],
  ['base64 around it, as in Kubernetes secrets', (pem) => btoa(pem), 'decode it with base64 -d'],
  ['the quoting of an email', (pem) => pem.replaceAll('\nM', '\n> M'), 'corrupt'],
])('PEM with %s is rejected with the cause', ([, encode, cause]) => {
  using certs = new Certificates();
  const from = encode(readFileSync(certs.path('ca.crt'), 'utf8'));
  const ca = { sourceName: 'ROLLCALL_TLS_CA', from };
  expect(() => new TlsFiles({ ca, keyPair: undefined })).toThrow(cause);
});

test.for<[string, (pem: string, path: string) => string]>([
  ['a quoted path, as in env files', (_, path) => `"${path}"`],
  ['a path with a trailing newline', (_, path) => ` ${path}\r\n`],
  ['quoted PEM', (pem) => `"${pem}"`],
  ['indented PEM with trailing spaces and blank lines', (pem) => pem.replaceAll('\n', ' \r\n\n  ')],
  ['PEM after openssl bag attributes', (pem) => `Bag Attributes\n  friendlyName: ca\n${pem}`],
  ['PEM with the legacy label', (pem) => pem.replaceAll('CERTIFICATE', 'X509 CERTIFICATE')],
  [
    'a file in quotes',
    (pem, path) => {
      writeFileSync(`${path}.quoted`, `"${pem}"`);
      return `${path}.quoted`;
    },
  ],
  [
    'a file in UTF-16, as PowerShell saves it',
    (pem, path) => {
      writeFileSync(
        `${path}.16`,
        Buffer.from(`\u{feff}${pem.replaceAll('\n', '\r\n')}`, 'utf16le'),
      );
      return `${path}.16`;
    },
  ],
])('a CA is accepted as %s', ([, encode]) => {
  using certs = new Certificates();
  const path = certs.path('ca.crt');
  const from = encode(readFileSync(path, 'utf8'), path);
  const files = new TlsFiles({ ca: { sourceName: 'ROLLCALL_TLS_CA', from }, keyPair: undefined });
  const known = new X509Certificate(readFileSync(path));
  expect(new X509Certificate(files.content.ca).fingerprint).toBe(known.fingerprint);
});
