// Startup validation of node certificates, and parsing of the identity in a certificate.
import { readFileSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { subjectOf } from '../../../../../src/shared/net/tls/subject.ts';
import { nodeCertProblem } from '../../../../../src/shared/net/tls/node-certificate.ts';
import { Certificates, type CertificateOptions } from '../../../../support/certificates.ts';

let certs: Certificates;
let others: Certificates;
beforeAll(() => {
  certs = new Certificates();
  others = new Certificates();
});
afterAll(() => {
  certs[Symbol.dispose]();
  others[Symbol.dispose]();
});

const n1 = { cluster: 'rollcall', name: 'n1', host: '10.0.0.1' };
const read = (from: Certificates, file: string): string => readFileSync(from.path(file), 'utf8');

function check(spec: CertificateOptions, from = certs, node = n1): string | undefined {
  from.issue('one', { name: 'n1', hosts: ['10.0.0.1', 'n1.example'], ...spec });
  const keyPair = { cert: read(from, 'one.crt'), key: '' };
  return nodeCertProblem({ ca: read(certs, 'ca.crt'), keyPair }, node);
}

describe('a node may start', () => {
  test('with the certificate of its name, its cluster and its host', () => {
    expect(check({})).toBe(undefined);
    expect(check({}, certs, { ...n1, host: 'n1.example' })).toBe(undefined);
  });

  test.for([
    ['N1.Rollcall.example', 'n1.rollcall.example'],
    ['n1.rollcall.example', 'N1.rollcall.EXAMPLE'],
    ['*.rollcall.example', 'n1.rollcall.example'],
    ['n1.rollcall.example', 'n1.rollcall.example.'],
    ['::1', '0:0:0:0:0:0:0:1'],
  ])('with a certificate for %s when it advertises %s', ([name = '', host = '']) => {
    expect(check({ hosts: [name] }, certs, { ...n1, host })).toBe(undefined);
    expect(check({ hosts: [name] }, certs, { ...n1, host: 'n1.other.example' })).toContain(
      'is not valid for n1.other.example',
    );
  });

  test.for<[CertificateOptions, string]>([
    [{ name: 'n2' }, 'is for node n2, not for n1: create one with rollcall certs issue n1'],
    [
      { cluster: 'prod' },
      'is for node n1 in cluster prod, not cluster rollcall: start the node with --cluster-id prod, or create a CA',
    ],
    [{ kind: 'client' }, 'is for client n1, not for a node'],
    [{ hosts: ['10.0.0.2'] }, 'is not valid for 10.0.0.1'],
  ])('not with %o', ([spec, reason]) => {
    expect(check(spec)).toContain(reason);
  });

  test('only with a certificate that chains to its CA', () => {
    const foreign = /^was issued by a different CA with the same name \(CN=authority\)/;
    expect(check({}, others)).toMatch(foreign);
    const chain = read(certs, 'ca.crt');
    others.issue('n1', { hosts: ['10.0.0.1'] });
    const keyPair = { cert: read(others, 'n1.crt') + read(others, 'ca.crt'), key: '' };
    expect(nodeCertProblem({ ca: chain + read(others, 'ca.crt'), keyPair }, n1)).toBe(undefined);
    expect(nodeCertProblem({ ca: chain, keyPair }, n1)).toMatch(foreign);
  });

  test('not from files that contain an unsuitable certificate', () => {
    const file = (name: string) => ({ sourceName: '--tls-cert', from: certs.path(name) });
    certs.issue('n2');
    writeFileSync(certs.path('n1.crt'), read(certs, 'n2.crt'));
    writeFileSync(certs.path('n1.key'), read(certs, 'n2.key'));
    expect(() => certs.files('n1', { verify: (content) => nodeCertProblem(content, n1) })).toThrow(
      `${file('n1.crt').from} is for node n2`,
    );
  });
});

describe('a certificate', () => {
  const subject = { cluster: 'rollcall', kind: 'node', name: 'n1', hosts: [] };

  test('is identified by its SPIFFE ID', () => {
    expect(subjectOf({ subjectAltName: 'URI:spiffe://rollcall/node/n1' })).toEqual(subject);
  });

  test.for([
    'DNS:n1',
    'DNS:"x, URI:spiffe://rollcall/node/n1, DNS:y"',
    'URI:"spiffe://x/\\", URI:spiffe://rollcall/node/n1, y"',
    'URI:spiffe://rollcall/node/n1, URI:spiffe://rollcall/node/n2',
    'URI:spiffe://rollcall/node/n1/x',
    'URI:spiffe://rollcall/admin/n1',
  ])('with %s has no identity', (subjectAltName) => {
    expect(subjectOf({ subjectAltName })).toBe(undefined);
  });
});
