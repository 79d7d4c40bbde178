// Parsing of addresses in flags and files.
import { describe, expect, test } from 'vitest';
import { addressProblem, parseAddress } from '../../../../src/shared/config/address.ts';
import {
  formatAddress,
  isWildcard,
  splitAddress,
} from '../../../../src/shared/net/address/address.ts';

describe('an address', () => {
  test.for([
    ['127.0.0.1:7400', '127.0.0.1', 7400],
    ['rollcall-n1:0', 'rollcall-n1', 0],
    ['n1.example.org:65535', 'n1.example.org', 65_535],
    ['[::1]:7400', '::1', 7400],
  ] as const)('%s round-trips', ([text, host, port]) => {
    expect(parseAddress(text)).toEqual({ host, port });
    expect(splitAddress(text)).toEqual({ host, port });
    expect(formatAddress({ host, port })).toBe(text);
  });

  test.for([
    ['', 'is empty'],
    [':7400', 'is not an address'],
    ['a', 'has no port'],
    ['a:', 'has no port'],
    ['a:b', 'has a port that is not 0 to 65535'],
    ['a:70000', 'has a port that is not 0 to 65535'],
    ['::1:7400', 'is an IPv6 address without brackets'],
    ['::1', 'is an IPv6 address without brackets'],
    ['[::1]', 'has no port'],
    ['[a]:1', 'has the character [ in its host'],
    ['a b:1', 'has a space in its host'],
    ['a:1 b:1', 'has no comma between two addresses: use host:port,host:port'],
    ['10.0.0.1:1;10.0.0.2:1', 'has no comma between two addresses: use host:port,host:port'],
    ['-a:1', 'is not an address'],
    ['http://a:1', 'has a scheme'],
  ] as const)('"%s" is invalid: it %s', ([text, problem]) => {
    expect(parseAddress(text)).toBeUndefined();
    expect(addressProblem(text)).toContain(problem);
  });

  test('is recognized as a wildcard', () => {
    expect(isWildcard('0.0.0.0')).toBe(true);
    expect(isWildcard('::')).toBe(true);
    expect(isWildcard('10.0.0.1')).toBe(false);
  });
});
