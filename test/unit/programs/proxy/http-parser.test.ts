// The message parser on the WebAssembly build of llhttp.
import { expect, test } from 'vitest';
import { MessageParser } from '../../../../src/programs/proxy/http-parser.ts';

const CHUNKS = '2;a=b\r\nhi\r\n0\r\nT: 1 \r\n\r\n';

function parse(kind: 'request' | 'response', text: string, readBytes = text.length): unknown {
  const parser = new MessageParser(kind);
  for (let at = 0; at < text.length; at += readBytes) {
    parser.feed(Buffer.from(text.slice(at, at + readBytes), 'latin1'));
  }
  parser.close();
  return (
    parser.error ??
    parser.messages.map(({ method, target, reason, fields, body, trailers }) =>
      [method + target + reason, fields.lines(() => false), body.join(''), ...trailers].join('|'),
    )
  );
}

test.for([
  [
    'request',
    `PUT /a HTTP/1.1\r\nA:\r\nB: \xa0 \r\nTransfer-Encoding: chunked\r\n\r\n${CHUNKS}`,
    'PUT/a|A: \r\nB: \xa0\r\nTransfer-Encoding: chunked\r\n|hi|T|1',
  ],
  [
    'response',
    'HTTP/1.1 200 Fine\nContent-Length: 2, 2\r\nA:\r\nContent-Length: 2\r\nB: b\n\nhi',
    'Fine|Content-Length: 2\r\nA: \r\nB: b\r\n|hi',
  ],
] as const)('a %s is the same for every read size', ([kind, text, expected]) => {
  for (let size = 1; size <= 2 * text.length; size += 1) {
    expect(parse(kind, text + text, size)).toEqual([expected, expected]);
  }
});

test('pipelined requests may have an extension method', () => {
  expect(parse('request', 'LIST /a HTTP/1.1\r\n\r\n'.repeat(2))).toEqual(['LIST/a||', 'LIST/a||']);
});

test('a parser survives the growth of the shared memory', () => {
  const first = new MessageParser('request');
  first.feed(Buffer.from('GET /a'));
  const others = Array.from({ length: 20_000 }, () => new MessageParser('response'));
  first.feed(Buffer.from('b HTTP/1.1\r\n\r\n'));
  for (const parser of [first, ...others]) parser.close();
  expect(first.messages).toMatchObject([{ target: '/ab', isComplete: true }]);
});
