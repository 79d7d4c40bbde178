// Byte order marks and lone surrogates in data that is shared with release 0.3.0.
import { expect, test } from 'vitest';
import { pack, unpack } from '../../../../../src/shared/msgpack/positional.ts';
import {
  decodeCommand,
  decodeInstance,
  EMPTY_HTTP_TARGET,
  encodeBody,
} from '../../../../../src/core/registry/index.ts';
import { MARKED_TEXT, withSurrogates } from '../../../../support/unusual-text.ts';
import { bodyOf, checkOf } from '../fixtures.ts';

const oldEntry = (reason: string): Uint8Array =>
  pack([1, 0, 0, '', '', '', [3, 'default', 'a', 0, reason], 1, 1, 1]);

test.for([0, 61, 62, 300, 70_000])('a mark before %i letters is kept', (length) => {
  const text = `\ufeff${'x'.repeat(length)}`;
  const fields = [text, [new Uint8Array(0), text, new Uint8Array(Buffer.from(text))]];
  expect(unpack(pack(fields))).toEqual(fields);
});

test('an entry of 0.3.0 loses one mark of a long string, as it does in that release', () => {
  expect(decodeCommand(oldEntry(MARKED_TEXT)).body).toMatchObject({ reason: MARKED_TEXT.slice(1) });
  expect(decodeCommand(oldEntry('\ufeffx')).body).toMatchObject({ reason: '\ufeffx' });
});

test('stored surrogates are read as U+FFFD, and numbers that resemble one are not', () => {
  const text = 'a\ufffd\ud7ff';
  const metadata = new Map([[text, text]]);
  // The varint ED A0 80 01.
  const number = 0x6d + (0x20 << 7) + (1 << 21);
  const target = { ...EMPTY_HTTP_TARGET, headers: metadata, body: text, maxRedirects: number };
  const checks = [checkOf('http', { target, intervalMs: number })];
  const origin = { source: text, agent: '', details: text };
  const body = bodyOf({ metadata, tags: [text], zone: text, ttlMs: number, checks, origin });
  const stored = withSurrogates(encodeBody(body));
  expect(decodeInstance(stored)).toMatchObject(body);
  expect(stored).toEqual(withSurrogates(encodeBody(body)));
});
