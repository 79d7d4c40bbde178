// The certificate chain that a listener sends.
import { expect, test } from 'vitest';
import { withRoot } from '../../../../../src/shared/net/tls/chain.ts';
import { Certificates } from '../../../../support/certificates.ts';

const pemOf = (certificates: Certificates, ...files: readonly string[]): string =>
  files.map((file) => certificates.read(file).toString()).join('');

test('a lone certificate gets the root that signed it, not another with the same name', () => {
  using current = new Certificates();
  using former = new Certificates();
  current.issue('n1');
  const [cert, formerCa] = [pemOf(current, 'n1'), pemOf(former, 'ca')];
  expect(withRoot(cert, formerCa + pemOf(current, 'ca'))).toBe(pemOf(current, 'n1', 'ca'));
  expect(withRoot(cert, formerCa)).toBe(cert);
});

test('a given chain, a choice of roots and a path through an intermediate are left alone', () => {
  using certificates = new Certificates();
  certificates.issue('n1');
  const [cert, ca] = [pemOf(certificates, 'n1'), pemOf(certificates, 'ca')];
  expect(withRoot(cert + ca, ca)).toBe(cert + ca);
  expect(withRoot(cert, ca + ca)).toBe(cert);
  certificates.makeIntermediate();
  expect(withRoot(cert, pemOf(certificates, 'ca'))).toBe(cert);
});
