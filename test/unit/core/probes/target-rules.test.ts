// The target rules for checks. They are a pure function: no test connects to these addresses.
import { describe, expect, test } from 'vitest';
import { createTargetRules } from '../../../../src/core/probes/target-rules.ts';
import { parseAddressRange, parseCidrs } from '../../../../src/shared/net/address/address-range.ts';

const rulesOf = (...texts: string[]) => createTargetRules(parseCidrs(texts));

describe('the default target rules', () => {
  const rules = createTargetRules();

  test.for(['10.0.0.5', '192.168.1.20', '172.17.0.2', '100.64.0.9', '203.0.113.7', '2001:db8::1'])(
    'allow %s',
    (address) => {
      expect(rules(address, false)).toBeUndefined();
      expect(rules(address, true)).toBeUndefined();
    },
  );

  test.for([
    '127.0.0.1',
    '127.8.9.10',
    '::1',
    '0.0.0.0',
    '::',
    '::ffff:127.0.0.1',
    '::ffff:7f00:1',
  ])('allow %s only if all members are on loopback', (address) => {
    expect(rules(address, false)).toBe(
      `${address} is a loopback address, blocked unless check_targets allows it`,
    );
    expect(rules(address, true)).toBeUndefined();
  });

  test.for([
    ['169.254.169.254', 'a link-local address'],
    ['::ffff:169.254.169.254', 'a link-local address'],
    ['::ffff:a9fe:a9fe', 'a link-local address'],
    ['fe80::1', 'a link-local address'],
    ['FEBF::1', 'a link-local address'],
    ['100.100.100.200', 'a metadata address'],
    ['168.63.129.16', 'a metadata address'],
    ['fd00:ec2::254', 'a metadata address'],
    ['fd20:ce::254', 'a metadata address'],
    ['224.0.0.1', 'not a unicast address'],
    ['255.255.255.255', 'not a unicast address'],
    ['ff02::1', 'not a unicast address'],
    ['64:ff9b::a9fe:a9fe', 'an IPv4 address inside an IPv6 address'],
    ['2002:a9fe:a9fe::1', 'an IPv4 address inside an IPv6 address'],
    ['::a9fe:a9fe', 'an IPv4 address inside an IPv6 address'],
  ] as const)('deny %s: %s', ([address, label]) => {
    for (const loopback of [false, true]) {
      expect(rules(address, loopback)).toBe(
        `${address} is ${label}, blocked unless check_targets allows it`,
      );
    }
  });
});

describe('--check-targets', () => {
  test('allows only the listed ranges', () => {
    const rules = rulesOf('10.0.0.0/8', '192.168.7.7', '2001:db8::/32');
    for (const address of ['10.1.2.3', '::ffff:10.1.2.3', '192.168.7.7', '2001:db8:5::1']) {
      expect(rules(address, false)).toBeUndefined();
    }
    for (const address of ['11.0.0.1', '192.168.7.8', '2001:db9::1', '127.0.0.1']) {
      expect(rules(address, true)).toBe(`${address} is not in check_targets`);
    }
  });

  test('allows a reserved address only through a range inside the reserved range', () => {
    const wide = rulesOf('0.0.0.0/0', '::/0');
    expect(wide('203.0.113.7', false)).toBeUndefined();
    for (const address of ['127.0.0.1', '169.254.169.254', '100.100.100.200', 'fe80::1', '::1']) {
      expect(wide(address, false)).toMatch(/blocked unless check_targets allows it$/);
    }
    const narrow = rulesOf('0.0.0.0/0', '127.0.0.0/8', '169.254.7.0/24');
    expect(narrow('127.0.0.1', false)).toBeUndefined();
    expect(narrow('169.254.7.9', false)).toBeUndefined();
    expect(narrow('169.254.169.254', false)).toMatch(/link-local/);
  });

  test('keeps IPv4 and IPv6 ranges separate', () => {
    expect(rulesOf('::/0')('10.0.0.1', false)).toBe('10.0.0.1 is not in check_targets');
    expect(rulesOf('0.0.0.0/0')('2001:db8::1', false)).toBe('2001:db8::1 is not in check_targets');
  });
});

describe('an address range', () => {
  test.for([
    ['10.0.0.0/8', 8],
    ['10.1.2.3/8', 8],
    ['10.1.2.3', 32],
    ['0.0.0.0/0', 0],
    ['2001:DB8::/32', 32],
    ['::1', 128],
  ] as const)('parses %s', ([text, bits]) => {
    expect(parseAddressRange(text)).toEqual({ address: text.split('/')[0], bits });
  });

  test.for(['', '10', '10.0.0.0/', '10.0.0.0/33', '10.0.0.0/8/8', '10.0.0.0/-1', '10.0.0.0/1e1'])(
    'rejects "%s"',
    (text) => {
      expect(parseAddressRange(text)).toBeUndefined();
    },
  );

  test.for(['example.com', '10.0.0.0/255.0.0.0', 'fe80::1%eth0', '::/129', '[::1]', '010.0.0.1'])(
    'rejects "%s"',
    (text) => {
      expect(parseAddressRange(text)).toBeUndefined();
    },
  );
});
