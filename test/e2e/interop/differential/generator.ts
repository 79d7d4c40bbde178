// Seeded variations of valid requests and responses: methods, targets, fields, framing, and the
// points at which the bytes are split into writes.
import * as fc from 'fast-check';
import { type Case, head, rawTarget, SCRIPTED, utf8 } from './cases.ts';

const oneOf = fc.constantFrom;
const textOf = (characters: string, maxLength: number): fc.Arbitrary<string> =>
  fc.string({ unit: oneOf(...characters.split('')), minLength: 1, maxLength });

const value = fc.oneof(
  textOf('abcXYZ019,;="\\/()<>@:%', 30),
  oneOf('', 'a \t b', 'caf\xe9', '\xff\x80', utf8('ü'), utf8('报告.txt'), 'v'.repeat(3000)),
);
const name = fc.oneof(
  textOf("abcXYZ019-_.!#$'*+^`|~", 12).map((text) => `X-A${text}`),
  oneOf('X-Test', 'x-test', 'Cookie', 'Set-Cookie', 'Content-Disposition', 'ETag', 'Trailer'),
  oneOf('Location', 'content-TYPE', 'Via', '__proto__', 'constructor'),
);
const field = fc.tuple(name, oneOf(': ', ':', ':  '), value).map((parts) => parts.join(''));
const fields = fc.oneof(
  { weight: 5, arbitrary: fc.array(field, { maxLength: 6 }) },
  // Node's parser reports more than 31 fields in several parts.
  fc
    .integer({ min: 28, max: 70 })
    .map((count) => Array.from({ length: count }, (_, n) => `X-${n}: v`)),
);
const trailers = fc.array(
  textOf('abc019', 8).map((text) => `X-Sum: ${text}`),
  { maxLength: 2 },
);
const cuts = fc.array(fc.nat(1000), { maxLength: 3 });

const content = (sizes: readonly number[]): fc.Arbitrary<string> =>
  fc
    .tuple(oneOf(...sizes), oneOf('a', '\r\n', '\0\xff\xc3', '0\r\n\r\n', 'GET / HTTP/1.1\r\n\r\n'))
    .map(([size, unit]) => unit.repeat(Math.ceil(size / unit.length)).slice(0, size));

/** Splits at the given thousandths of the length. */
function split(text: string, at: readonly number[]): readonly string[] {
  const inner = at.map((cut) => Math.floor((cut * text.length) / 1000));
  const offsets = [0, ...inner.toSorted((a, b) => a - b), text.length];
  return offsets.slice(1).flatMap((end, n) => text.slice(offsets[n], end) || []);
}

const chunks = (body: string, at: readonly number[], last: readonly string[]): string =>
  split(body, at)
    .map((part) => `${part.length.toString(16).toUpperCase()}\r\n${part}\r\n`)
    .join('') + head('0', ...last);

const request = fc
  .record({
    method: oneOf('GET', 'HEAD', 'POST', 'PUT', 'PATCH', 'DELETE', 'OPTIONS', 'PROPFIND'),
    target: textOf('ab/?&=+;:@,~[]{}|', 20),
    framing: oneOf('none', 'length', 'chunked', 'expect'),
    body: content([0, 1, 100, 4096, 4097, 65_536, 65_537, 300_000]),
    fields,
    trailers,
    cuts,
  })
  .map((given) => {
    const { method, framing, body } = given;
    const start = [`${method} /e${given.target} HTTP/1.1`, 'Host: shop', ...given.fields] as const;
    const length = `Content-Length: ${body.length}`;
    const text = {
      none: head(...start),
      length: head(...start, length) + body,
      expect: head(...start, 'Expect: 100-continue', length) + body,
      chunked:
        head(...start, 'Transfer-Encoding: chunked') + chunks(body, given.cuts, given.trailers),
    }[framing];
    return { method, text, framing };
  });

const pipeline = fc
  .array(request, { minLength: 1, maxLength: 3 })
  // Node's server garbles its own responses if a pipelined request has Expect.
  .filter((requests) => requests.slice(1).every(({ framing }) => framing !== 'expect'));

const requestCase = fc.tuple(pipeline, cuts).map(
  ([requests, at]): Omit<Case, 'name'> => ({
    parts: split(requests.map(({ text }) => text).join(''), at),
    methods: requests.map(({ method }) => method),
    // An HTTP/1.0 server closes after one request, which may reset the connection.
    ...(requests.length > 1 && { backends: ['node', 'python-11', 'nginx'] }),
  }),
);

const responseCase = fc
  .record({
    method: oneOf('GET', 'GET', 'HEAD', 'POST'),
    interim: fc.array(fc.tuple(oneOf(100, 102, 103, 199), field), { maxLength: 2 }),
    status: oneOf(200, 201, 204, 205, 206, 301, 304, 401, 404, 408, 418, 500, 502, 503, 599, 999),
    reason: oneOf('OK', '', 'Not  so\tgood', utf8('Größe'), '\xfc'),
    framing: oneOf('length', 'chunked', 'close'),
    body: content([0, 1, 100, 4096, 4097, 20_000]),
    fields,
    trailers,
    cuts,
  })
  .map((given): Omit<Case, 'name'> => {
    const { method, status, framing, body } = given;
    const start = [`HTTP/1.1 ${status} ${given.reason}`, ...given.fields] as const;
    const [framingFields, framed] = {
      length: [[`Content-Length: ${body.length}`], body] as const,
      chunked: [['Transfer-Encoding: chunked'], chunks(body, given.cuts, given.trailers)] as const,
      close: [[], body] as const,
    }[framing];
    const hasBody = method !== 'HEAD' && status !== 204 && status !== 304;
    const text =
      given.interim.map(([code, line]) => head(`HTTP/1.1 ${code} Interim`, line)).join('') +
      head(...start, ...framingFields, 'Connection: close') +
      (hasBody ? framed : '');
    const line = `${method} ${rawTarget(split(text, given.cuts))} HTTP/1.1`;
    return { parts: [head(line, 'Host: shop')], methods: [method], backends: SCRIPTED };
  });

export async function generatedCases(seed: number, count: number): Promise<readonly Case[]> {
  const cases = await fc.sample(fc.oneof(requestCase, responseCase), { seed, numRuns: count });
  return cases.map((one, at) => ({ ...one, name: `generated ${at}` }));
}
