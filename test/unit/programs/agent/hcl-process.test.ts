// The syntax of HCL 1, which Consul reads.
import { expect, test } from 'vitest';
import { parseHcl } from '../../../../src/programs/agent/hcl.ts';

test('reads what HCL 2 alone would reject or change', async () => {
  const cases: readonly (readonly [string, object])[] = [
    ['# only a comment', {}],
    ['a { b = 1, c = true d = "x" }', { a: { b: '1', c: 'true', d: 'x' } }],
    ['a = {\r\n "b.c" = 1, // d {\r\n e-f {}\r\n}', { a: { 'b.c': '1', 'e-f': {} } }],
    ['a = { b = 2 }\na = { b = 1 }\na = [{}]', { a: [{ b: '2' }, { b: '1' }, {}] }],
    ['a\n{\n b =\n [\n {c = 1},\n {c = 2},\n ]\n}', { a: { b: [{ c: '1' }, { c: '2' }] } }],
    ['a =\n "b" /* c\n d = 1 */', { a: 'b' }],
    [String.raw`a = "$\u0041 %{b} # \" c = {é"`, { a: '$A %{b} # " c = {é' }],
    ['a = "${B:-c}"', { a: '${B:-c}' }],
    ['a = <<EOF\nb = { # $c\nEOF\nd = 1', { a: 'b = { # $c\n', d: '1' }],
  ];
  const parsed = await parseHcl(cases.map(([text]) => text));
  expect(parsed.map((read) => read())).toEqual(cases.map(([, value]) => value));
});

test('names the line or the value of an error', async () => {
  const [comma, bare, open] = await parseHcl(['a {\n\n b = [1 2]\n}', 'a = web', 'a {\n b = 1']);
  expect(comma).toThrow('line 3');
  expect(bare).toThrow('web is not a value');
  expect(open).toThrow('invalid HCL in line 2');
});
