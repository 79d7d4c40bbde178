// YAML aliases, merge keys and duplicate keys.
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { parseRawDocuments } from '../../../../src/shared/input/raw-value.ts';

const lines = (count: number, line: (at: number) => string): string =>
  Array.from({ length: count }, (_, at) => `${line(at)}\n`).join('');
const nested = (depth: number, first: string, wrap = (list: string): string => list): string =>
  `a0: &a0 ${first}\n` +
  lines(depth, (at) => `a${at + 1}: &a${at + 1} ${wrap(`[${`*a${at},`.repeat(9)}]`)}`);

test.for([
  ['empty lists', nested(7, '[]')],
  ['merges', nested(7, '{}', (list) => `{<<: ${list}}`)],
  ['long text', nested(4, 'x'.repeat(20_000))],
  ['many documents', `---\n${nested(5, '[]')}`.repeat(20)],
] as const)('the expansion of %s is limited', ([, text]) => {
  expect(() => void parseRawDocuments(text)).toThrow(/^aliases expand to more than .* at line \d/);
});

test('any number of entries may merge the same defaults', () => {
  const [list] = parseRawDocuments(`- &defaults {a: b}\n${'- <<: *defaults\n'.repeat(1500)}`);
  expect(list).toEqual(Array.from({ length: 1501 }, () => ({ a: 'b' })));
});

test.for([
  '- &a {x: a, y: a}\n- &b {y: b, z: b}\n- {x: c, <<: [*a, *b], z: c}\n- {<<: *b, <<: *a}',
  '- &a one\n- *a\n- &a [&a two, *a]\n- *a\n- {*a : b, "<<": c, ~: d, e}\n- [k: v]',
  '- &a {__proto__: {x: y}, toString: z}\n- <<: *a',
])('%j has the value that the library gives it', (text) => {
  const expected: unknown = parse(text, { merge: true });
  expect(JSON.stringify(parseRawDocuments(text))).toBe(JSON.stringify([expected]));
});

test.for([
  ['a: &a [*a]', 'the alias *a needs a complete anchor before it at line 1, column 8'],
  ['a: &a b\n---\nc: *a', 'the alias *a needs a complete anchor before it at line 3'],
  ['<<: text', '<< needs a mapping or a list of mappings at line 1'],
  ['a: {b: c, "b": d}', 'Map keys must be unique at line 1, column 11'],
] as const)('%j is rejected', ([text, message]) => {
  expect(() => parseRawDocuments(text)).toThrow(message);
});
