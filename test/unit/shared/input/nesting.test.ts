// The limit on the nesting of JSON and YAML.
import { expect, test } from 'vitest';
import { MAX_DEPTH } from '../../../../src/shared/input/nesting.ts';
import { parseRawDocuments } from '../../../../src/shared/input/raw-value.ts';

const brackets = (depth: number, inner = ''): string =>
  '['.repeat(depth) + inner + ']'.repeat(depth);

const forms: Readonly<Record<string, (depth: number) => string>> = {
  'JSON lists': (depth) => brackets(depth),
  'JSON objects': (depth) => `${'{"a":'.repeat(depth)}1${'}'.repeat(depth)}`,
  'flow sequences': (depth) => brackets(depth, 'x'),
  'block sequences': (depth) => `${'- '.repeat(depth)}x`,
  'explicit keys': (depth) => `${'? '.repeat(depth)}x`,
  aliases: (depth) => `- &a ${brackets(60)}\n- &b [*a]\n- ${brackets(depth - 62, '*b')}`,
};

test.for(Object.entries(forms))('%s are accepted up to the limit', ([, text]) => {
  expect(parseRawDocuments(text(MAX_DEPTH))).toHaveLength(1);
  for (const depth of [MAX_DEPTH + 1, 1_000_000])
    expect(() => parseRawDocuments(text(depth))).toThrow(
      /^it is nested too deeply, limit 128 levels$/,
    );
});

test('brackets in text and comments do not count', () => {
  const open = '['.repeat(1000);
  expect(parseRawDocuments(`['${open}'] # ${open}`)).toEqual([[open]]);
});
