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
    ['a = <<-EOF\n   b\n    c\n  EOF\n, d = 1', { a: ' b\n  c\n', d: '1' }],
    ['a = ["test -n ${X:-"a"}", "${b{\n}\\n}\\n"]', { a: ['test -n ${X:-"a"}', '${b{\n}\\n}\n'] }],
    ['a = "${b"', { a: '${b' }],
    [String.raw`a = "\x41\101\a\xc3\xa9\U0001F600e\u0301"`, { a: 'AA\u0007é😀e\u0301' }],
    ['a = [0x1F90, 010, 0, -0x1, 1e+3, "010"]', { a: ['8080', '8', '0', '-1', '1000', '010'] }],
    ['a = 1\na = 2\nb = [1]\nb = [2]', { a: '2', b: ['1', '2'] }],
    ['a "b" "c" { é = "d" "e" {} }', { a: { b: { c: { é: 'd', e: {} } } } }],
  ];
  const parsed = await parseHcl(cases.map(([text]) => text));
  expect(parsed.map((read) => read())).toEqual(cases.map(([, value]) => value));
});

test('names the line or the value of an error', async () => {
  const [comma, bare, open, escape, stray] = await parseHcl([
    'a {\n\n b = [1 2]\n}',
    'a = web',
    'a {\n b = 1',
    'a = <<E\nb\nE\nc = "\\q"',
    'a\n"service" {}',
  ]);
  expect(escape).toThrow('line 4');
  expect(stray).toThrow('invalid HCL');
  expect(comma).toThrow('line 3');
  expect(bare).toThrow('web is not a value');
  expect(open).toThrow('invalid HCL in line 2');
});
