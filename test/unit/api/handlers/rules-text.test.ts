// Validation of names, hosts and ports, including the error messages.
import { describe, expect, test } from 'vitest';
import {
  checkHost,
  checkInstanceId,
  checkLabel,
  checkPort,
  checkText,
  parseTags,
} from '../../../../src/shared/model/values/text.ts';
import { RegistryError } from '../../../../src/shared/model/protocol/registry-error.ts';

function problem(check: () => unknown): string {
  try {
    check();
  } catch (error) {
    expect(error).toBeInstanceOf(RegistryError);
    expect((error as RegistryError).code).toBe('invalidArgument');
    return (error as RegistryError).message;
  }
  return 'taken';
}

const notAnAddress =
  'host: ends in a numeric label but is not an IPv4 address (four numbers, 0 to 255, without leading zeros); a host is an IP address or a name of lower-case letters, digits, hyphens, underscores and dots';
const label63 = 'a'.repeat(63);
const host253 = [label63, label63, label63, 'a'.repeat(61)].join('.');

describe('a host', () => {
  test.for([
    '10.0.0.1',
    '255.255.255.255',
    '::1',
    '2001:db8::1',
    '2001:DB8::A',
    '::ffff:10.0.0.1',
    'localhost',
    'a',
    'db-1.prod.example.com',
    '1password.com',
    'shop_web_1',
    'node1.2nd',
    '10.example',
    label63,
    host253,
  ])('%s is accepted', (host) => {
    expect(problem(() => checkHost('host', host, 253))).toBe('taken');
  });

  test.for([
    ['', 'host: is empty'],
    [`${host253}a`, 'host: 254 bytes, limit 253'],
    [
      'fe80::1%eth0',
      'host: has an IPv6 zone, which is not valid on other machines; a host is an IP address or a name of lower-case letters, digits, hyphens, underscores and dots',
    ],
    ['10.0.0', notAnAddress],
    ['10.0.0.256', notAnAddress],
    ['1.2.3.4.5', notAnAddress],
    ['8080', notAnAddress],
    ['web.1', notAnAddress],
  ])('%s is rejected', ([host, message]) => {
    expect(problem(() => checkHost('host', host ?? '', 253))).toBe(message);
  });

  test.for([
    ['[::1]', 'has brackets'],
    ['http://web', 'has a scheme'],
    ['web:80', 'has a port'],
    ['10.0.0.1:80', 'has a port'],
    ['web.', 'ends in a dot'],
    ['.web', 'has an empty label'],
    ['a..b', 'has an empty label'],
    ['Web', 'has a capital letter'],
    ['-web', 'has a label that starts or ends with a hyphen'],
    ['web-', 'has a label that starts or ends with a hyphen'],
    ['wéb', 'has the character U+00E9'],
    [' web', 'has a space'],
    ['web\n', 'has a line break'],
    [`${'a'.repeat(64)}.example`, 'has a label of 64 bytes, limit 63'],
  ] as const)('%j %s', ([host, reason]) => {
    expect(problem(() => checkHost('host', host, 253))).toBe(
      `host: ${reason}; a host is an IP address or a name of lower-case letters, digits, hyphens, underscores and dots`,
    );
  });
});

describe('a label', () => {
  test.for(['a', '0', 'a-b', 'a--b', label63])('%s is accepted', (text) => {
    expect(problem(() => checkLabel('x', text, 63))).toBe('taken');
  });
  test.for([
    ['LookShop', 'a capital letter', ': use look-shop'],
    ['a_b', 'an underscore', ': use a-b'],
    ['a.b', 'a dot', ': use a-b'],
    ['-a', 'a leading or trailing hyphen', ': use a'],
    ['a-', 'a leading or trailing hyphen', ': use a'],
    ['127.0.0.1', 'a dot'],
    ['ä', 'the character U+00E4'],
    ['a b', 'a space', ': use a-b'],
    ['a\n', 'a line break', ': use a'],
    ['*', 'the character *'],
    ['a\u001b[31m', 'the character U+001B'],
    ['😀', 'the character U+1F600'],
  ] as const)('%j is rejected for %s', ([text, invalid, hint = '']) => {
    expect(problem(() => checkLabel('x', text, 63))).toBe(
      `x: has ${invalid}; a DNS label may contain only lower-case letters, digits and inner hyphens${hint}`,
    );
  });
  test('is checked for length first', () => {
    expect(problem(() => checkLabel('x', 'a'.repeat(64), 63))).toBe('x: 64 bytes, limit 63');
    expect(problem(() => checkLabel('x', '', 63))).toBe('x: is empty');
  });
});

describe('an instance id', () => {
  test.for(['a', 'A.b_c:d-e', '...', '9', 'x'.repeat(128)])('%s is accepted', (id) => {
    expect(problem(() => checkInstanceId('id', id, 128))).toBe('taken');
  });
  test.for([
    ['.', 'is only dots'],
    ['..', 'is only dots'],
    ['a/b', 'has the character /'],
    ['a b', 'has a space'],
    ['ä', 'has the character U+00E4'],
    ['a\n', 'has a line break'],
  ] as const)('%j is rejected: it %s', ([id, reason]) => {
    expect(problem(() => checkInstanceId('id', id, 128))).toBe(
      `id: ${reason}; an id may contain only letters, digits and . _ : -`,
    );
  });
  test('is rejected if empty or too long', () => {
    expect(problem(() => checkInstanceId('id', '', 128))).toBe('id: is empty');
    expect(problem(() => checkInstanceId('id', 'x'.repeat(129), 128))).toBe(
      'id: 129 bytes, limit 128',
    );
  });
});

describe('text', () => {
  test('is measured in UTF-8 bytes, not characters', () => {
    expect(problem(() => checkText('zone', 'ä'.repeat(64), 128))).toBe('taken');
    expect(problem(() => checkText('zone', `${'ä'.repeat(64)}a`, 128))).toBe(
      'zone: 129 bytes, limit 128',
    );
    expect(problem(() => checkText('zone', '😀'.repeat(32), 128))).toBe('taken');
    expect(problem(() => checkText('zone', '😀'.repeat(33), 128))).toBe(
      'zone: 132 bytes, limit 128',
    );
  });
});

describe('tags', () => {
  const limits = { count: 3, bytes: 4 };
  test('are deduplicated in order of first occurrence', () => {
    expect(parseTags('tags', ['b', 'a', 'b', 'c', 'a'], limits)).toEqual(['b', 'a', 'c']);
  });
  test('are rejected if one is empty or too long, or if there are too many', () => {
    expect(problem(() => parseTags('tags', ['a', ''], limits))).toBe('tags[1]: is empty');
    expect(problem(() => parseTags('tags', ['12345'], limits))).toBe('tags[0]: 5 bytes, limit 4');
    expect(problem(() => parseTags('tags', ['a', 'b', 'c', 'd'], limits))).toBe(
      'tags: 4 tags, limit 3',
    );
  });
});

describe('a port', () => {
  test('is 1 to 65535', () => {
    expect(problem(() => checkPort('port', 1))).toBe('taken');
    expect(problem(() => checkPort('port', 65_535))).toBe('taken');
    expect(problem(() => checkPort('port', 0))).toBe('port: is 0 or missing; a port is 1 to 65535');
    expect(problem(() => checkPort('port', 65_536))).toBe('port: is 65536, limit 65535');
  });
});
