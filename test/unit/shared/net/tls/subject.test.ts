// The client name derived from a certificate, with or without a SPIFFE ID.
import { expect, test } from 'vitest';
import { actorOf, spiffeIdOf } from '../../../../../src/shared/net/tls/subject.ts';

const uri = (kind: 'node' | 'client', name: string): string =>
  `URI:${spiffeIdOf({ cluster: 'rollcall', kind, name })}`;

test.for([
  { subjectAltName: `DNS:a, ${uri('node', 'n1')}`, subject: 'CN=n1', name: 'node n1' },
  { subjectAltName: uri('client', 'payment'), subject: 'CN=other', name: 'payment' },
  { subjectAltName: 'DNS:ann.example', subject: 'O=Shop\nCN=Ann Lee', name: 'Ann Lee' },
  { subjectAltName: undefined, subject: 'CN=node n1', name: '' },
  { subjectAltName: undefined, subject: 'O=Shop', name: '' },
])('$subject, $subjectAltName is "$name"', ({ name, ...certificate }) => {
  expect(actorOf(certificate)).toBe(name);
});
