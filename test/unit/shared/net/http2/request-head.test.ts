// Validation of request headers.
import { expect, test } from 'vitest';
import { isValidRequest } from '../../../../../src/shared/net/http2/request-headers.ts';

const GOOD = [':method POST', ':scheme http', ':path /a', ':authority b', 'te trailers', 'x y'];
const isGood = (lines: readonly string[]): boolean =>
  isValidRequest(
    lines.map((line) => {
      const at = line.indexOf(' ');
      return { name: line.slice(0, at), value: line.slice(at + 1) };
    }),
  );

test.for([
  ['with typical fields', GOOD],
  ['without :authority', GOOD.filter((line) => !line.startsWith(':authority'))],
  ['with an empty :authority', [...GOOD.slice(0, 3), ':authority ']],
] as const)('accepts a request %s', ([, lines]) => {
  expect(isGood(lines)).toBe(true);
});

test.for([
  ['without a method', GOOD.slice(1)],
  ['without a path', GOOD.filter((line) => !line.startsWith(':path'))],
  ['with an empty path', GOOD.map((line) => (line === ':path /a' ? ':path ' : line))],
  ['with two paths', [':path /b', ...GOOD]],
  ['with a pseudo-header after a regular field', ['x y', ...GOOD]],
  ['with :status', [':status 200', ...GOOD]],
  ['with an upper-case field name', [...GOOD, 'X-Key y']],
  ['with a connection-specific field', [...GOOD, 'connection close']],
  ['with a TE other than trailers', [...GOOD, 'te gzip']],
] as const)('rejects a request %s', ([, lines]) => {
  expect(isGood(lines)).toBe(false);
});
