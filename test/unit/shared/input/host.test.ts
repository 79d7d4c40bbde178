// Normalization of hosts pasted from a prompt, a browser or a configuration file.
import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { cleanHost } from '../../../../src/shared/model/values/host.ts';

const read = (text: string): string => {
  const clean = cleanHost(text);
  return clean.kind === 'host' ? clean.host : `invalid: ${clean.problem}`;
};

test('each name in the sample list is normalized, or rejected with a reason and a fix', () => {
  const names = readFileSync(new URL('files/host-names.txt', import.meta.url), 'utf8').trim();
  expect(names.split('\n').map(read)).toEqual([
    'desktop-7k2l',
    'payment_web_1',
    'payment.internal',
    '2001:db8::1',
    'invalid: "http://10.0.0.1" has a scheme: use 10.0.0.1',
    'invalid: 0.0.0.0 is a wildcard address: use the address that clients connect to',
  ]);
});

describe('an unambiguous host is normalized', () => {
  test.for([
    [' web\n', 'web'],
    ['2001:DB8::A', '2001:db8::a'],
    ['[::1]', '::1'],
    ['localhost', 'localhost'],
    ['::ffff:10.0.0.1', '::ffff:10.0.0.1'],
  ] as const)('%j', ([text, host]) => {
    expect(read(text)).toBe(host);
  });
});

describe('a host with extra parts is rejected, with the bare host suggested if there is one', () => {
  test.for([
    ['web:80', 'has a port: use web, and 80 as the port'],
    ['[::1]:80', 'has a port: use ::1, and 80 as the port'],
    ['https://Shop.example:8443/pay?x=1', 'has a scheme: use shop.example, and 8443 as the port'],
    ['10.0.0.1/24', 'has a path or prefix length: use 10.0.0.1'],
    ['müller.example', 'has the character U+00FC: use xn--mller-kva.example'],
    ['１0.0.0.1', 'has the character U+FF11: use 10.0.0.1'],
    ['deploy@web', 'has the character @: use web'],
    ['http://my!web', 'has a scheme; a host is'],
    ['tcp://0.0.0.0:80', 'has a scheme; a host is'],
    ['fe80::1%eth0', 'has an IPv6 zone, which is not valid on other machines; a host is'],
    ['a..b', 'has an empty label; a host is'],
    ['-web', 'has a label that starts or ends with a hyphen; a host is'],
    ['a b', 'has a space; a host is'],
    ['010.0.0.1', 'ends in a numeric label but is not an IPv4 address'],
    ['2001:db8:::1', 'has the character :; a host is'],
    ['a'.repeat(64), 'has a label of 64 bytes, limit 63; a host is'],
    ['', 'is empty: specify'],
    [' ', 'is empty: specify'],
    [`${'a.'.repeat(127)}a`, 'has 255 characters, limit 253'],
  ] as const)('%j %s', ([text, problem]) => {
    expect(read(text)).toContain(problem);
    expect(read(text)).toMatch(/^invalid: /);
  });

  test.for(['::', '[::]', '0:0:0:0:0:0:0:0', '::ffff:0.0.0.0', '0.0.0.0'])(
    '%s, which is a wildcard address',
    (text) => {
      expect(read(text)).toMatch(/^invalid: \S+ is a wildcard address/);
    },
  );
});
