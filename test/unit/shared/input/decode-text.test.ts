// Decoding of text in the encodings that editors and shells produce.
import { describe, expect, test } from 'vitest';
import { decodeText } from '../../../../src/shared/input/decode-text.ts';
import { decodeFile } from '../../../../src/shared/input/text-file.ts';

const TEXT = 'owner: Müller 😀\nport: 80\n';
const utf16 = Buffer.from(TEXT, 'utf16le');
const swapped = Buffer.from(utf16).swap16();

describe('text is read', () => {
  test.for([
    ['UTF-8', Buffer.from(TEXT)],
    ['UTF-8 with a BOM', Buffer.from(`\ufeff${TEXT}`)],
    ['UTF-16LE with a BOM', Buffer.concat([Buffer.from([0xff, 0xfe]), utf16])],
    ['UTF-16BE with a BOM', Buffer.concat([Buffer.from([0xfe, 0xff]), swapped])],
  ] as const)('from %s', ([, bytes]) => {
    expect(decodeText(bytes)).toBe(TEXT);
  });

  test('from an empty file', () => {
    expect(decodeText(Buffer.alloc(0))).toBe('');
  });
});

describe('other encodings are rejected instead of garbled', () => {
  test.for([
    ['Latin-1 in line 1', Buffer.from('M\xfcller', 'latin1'), 'line 1 is not UTF-8'],
    ['Latin-1 in line 3', Buffer.from('a\nb\nM\xfc\nd', 'latin1'), 'line 3 is not UTF-8'],
    ['Latin-1 that begins with ÿ', Buffer.from('\xff=1', 'latin1'), 'line 1 is not UTF-8'],
    ['a character cut at the end', Buffer.from('a\nü').subarray(0, 3), 'line 2 is not UTF-8'],
    [
      'truncated UTF-16',
      Buffer.concat([Buffer.from([0xff, 0xfe]), utf16.subarray(1)]),
      'is not UTF-16LE',
    ],
    ['UTF-32', Buffer.from([0xff, 0xfe, 0, 0, 0x61, 0, 0, 0]), 'has NUL bytes'],
    ['UTF-16LE without a BOM', Buffer.from('port: 80', 'utf16le'), 'UTF-16 without a BOM'],
    ['UTF-16BE without a BOM', swapped, 'save the file as UTF-8'],
    ['zeros', Buffer.alloc(8), 'has NUL bytes'],
  ] as const)('%s', ([, bytes, problem]) => {
    expect(() => decodeText(bytes)).toThrow(problem);
  });
});

test('a carriage return alone ends a line of a file, also beside other line ends', () => {
  expect(decodeFile(Buffer.from('# a\rb: 1\rc: 2\r\nd: 3\n'))).toBe('# a\nb: 1\nc: 2\r\nd: 3\n');
});
