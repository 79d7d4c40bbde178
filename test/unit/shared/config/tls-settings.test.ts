// --tls-ca, --tls-cert and --tls-key must be set together.
import { expect, test } from 'vitest';
import { configOf } from './config-of.ts';

function load(flags: Readonly<Record<string, string>>, environment = {}) {
  return configOf(flags, environment).tls;
}

test('TLS files record the flag or variable that set them', () => {
  const paths = load({ 'tls-ca': '~/ca', 'tls-key': 'k' }, { ROLLCALL_TLS_CERT: 'c', HOME: '/h' });
  expect(paths).toEqual({
    ca: { sourceName: '--tls-ca', from: '/h/ca' },
    keyPair: {
      cert: { sourceName: 'ROLLCALL_TLS_CERT', from: 'c' },
      key: { sourceName: '--tls-key', from: 'k' },
    },
  });
});

test.for([
  [{ 'tls-ca': 'a' }, '--tls-cert: required together with --tls-ca'],
  [{ 'tls-cert': 'c', 'tls-key': 'k' }, '--tls-ca: required together with --tls-cert'],
  [{ 'tls-ca': 'a', 'tls-cert': 'c' }, '--tls-key: required together with --tls-cert'],
  [{ 'tls-mode': 'required' }, '--tls-ca: required together with --tls-mode'],
  [{ 'tls-mode': 'sometimes' }, '--tls-mode: must be one of required, optional'],
] as const)('%o is not enough', ([flags, problem]) => {
  expect(() => load(flags)).toThrow(problem);
});
