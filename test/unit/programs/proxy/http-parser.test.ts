// The message parser on the WebAssembly build of llhttp.
import { expect, test } from 'vitest';
import { Fields } from '../../../../src/programs/proxy/http/fields.ts';
import { MessageParser } from '../../../../src/programs/proxy/http/parser.ts';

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

const chunked = (kind: 'request' | 'response'): string =>
  `${kind === 'request' ? 'PUT / HTTP/1.1' : 'HTTP/1.1 200 OK'}\r\nTransfer-Encoding: chunked\r\n\r\n`;

test.for([
  ['request', '2 ; a = b\t;c="\\"; "\r\nok\r\n0;d\r\n\r\n'],
  ['response', '2; a=b\r\nok\r\n0\r\n\r\n'],
  ['response', '02 \nok\n0\n\n'],
] as const)('a %s may have the chunks %j', ([kind, chunks]) => {
  const text = chunked(kind) + chunks;
  for (let size = 1; size <= text.length; size += 1) {
    expect(parse(kind, text + text, size)).toEqual(Array(2).fill(expect.stringMatching(/\|ok$/)));
  }
});

test.for([
  '2\nok\r\n',
  '2\r\nok\n',
  '2\r\nokay\r\n',
  '2 \r\nok\r\n',
  '2;a\rb\r\nok\r\n',
  '2;a="\n"\r\nok\r\n',
  '2 3\r\n',
  '0x2\r\n',
  '-2\r\n',
  '\r\n',
  `${'f'.repeat(14)}\r\n`,
  `2;${'a'.repeat(20_000)}`,
  '0\r\n\n',
])('a request may not have these chunks (%#)', (chunks) => {
  expect(parse('request', chunked('request') + chunks)).toHaveProperty('reason');
});

test('a request line is the same for every read size', () => {
  const text = '\r\nLIST /\xc3\xbc HTTP/1.1\r\n\r\n';
  for (let size = 1; size <= text.length; size += 1) {
    expect(parse('request', text, size)).toEqual(['LIST/\xc3\xbc||']);
    expect(parse('request', 'GET / RTSP/1.0\r\n\r\n', size)).toHaveProperty('reason');
  }
});

test.for([
  ['empty fields', `GET / HTTP/1.1\r\n${'a:\r\n'.repeat(70_000)}`],
  ['whitespace', `GET / HTTP/1.1\r\na:${' '.repeat(300_000)}`],
  ['a request line', `GET /${'a'.repeat(300_000)}`],
  ['trailers', `${chunked('request')}0\r\n${'a:\r\n'.repeat(70_000)}`],
] as const)('the limit counts the bytes on the wire of %s', ([, text]) => {
  expect(parse('request', text, 65_536)).toMatchObject({ code: 'HPE_HEADER_OVERFLOW' });
});

test('the removal of the fields that Connection names takes linear time', () => {
  // Far beyond the limit of a head, so that quadratic time would exceed the test's timeout.
  const count = 400_000;
  const members = Array.from({ length: count }, (_, at) => `b${at}`).join();
  const raw = ['Connection', members, ...Array<string>(2 * count).fill('aaaaaaa'), 'b7', ''];
  expect(new Fields(raw).lines(() => false)).toHaveLength(count * 'aaaaaaa: aaaaaaa\r\n'.length);
});
