// The fixed cases of the differential suite. All text is Latin-1: one character for each byte.
import type { Backend } from './environment.ts';

export interface Case {
  readonly name: string;
  /** Sent in separate writes. */
  readonly parts: readonly string[];
  /** The method of each request, which decides how its response is read. */
  readonly methods: readonly string[];
  readonly halfClose?: boolean;
  /** How many bytes to expect after a switch of protocols. */
  readonly tunnelBytes?: number;
  /** Default: all. */
  readonly backends?: readonly Backend[];
  readonly deviation?: Deviation;
}

/** A result that an RFC prescribes or permits instead of the back end's own response. */
interface Deviation {
  readonly status: number;
  readonly rule: string;
  /** Must match the observation as JSON. */
  readonly has?: RegExp;
}

/** The back ends that send the response which a `/raw/` target contains. */
export const SCRIPTED: readonly Backend[] = ['node', 'python-11'];

export const utf8 = (text: string): string => Buffer.from(text).toString('latin1');

export const head = (line: string, ...fields: readonly string[]): string =>
  `${[line, ...fields].join('\r\n')}\r\n\r\n`;

export const rawTarget = (parts: readonly string[]): string =>
  `/raw/${parts.map((part) => Buffer.from(part, 'latin1').toString('base64url')).join('.')}`;

const request = (start: string, ...fields: readonly string[]): string =>
  head(`${start} HTTP/1.1`, 'Host: shop', ...fields);

const sent = (name: string, parts: readonly string[], more: Partial<Case> = {}): Case => ({
  name,
  parts,
  methods: [parts[0]?.trim().split(' ')[0] ?? ''],
  ...more,
});

const received = (name: string, parts: readonly string[], more: Partial<Case> = {}): Case =>
  sent(name, [request(`${more.methods?.[0] ?? 'GET'} ${rawTarget(parts)}`)], {
    backends: SCRIPTED,
    ...more,
  });

const ok = (...fields: readonly string[]): string =>
  head('HTTP/1.1 200 OK', ...fields, 'Connection: close');

const UPLOAD = 'u'.repeat(2_000_000);
const UPGRADE = ['Connection: Upgrade', 'Upgrade: websocket'];
const H2C = ['Connection: Upgrade, HTTP2-Settings', 'Upgrade: h2c', 'HTTP2-Settings: AAMAAABk'];
const CHUNKED = 'Transfer-Encoding: chunked';
const COOKIES = Array.from({ length: 8 }, (_, n) => `Set-Cookie: part${n}=${'a'.repeat(3900)}`);
const GET = request('GET /');
const KEEPS_ALIVE: readonly Backend[] = ['node', 'python-11', 'nginx'];

const REQUESTS: readonly Case[] = [
  sent('POST without a body', [request('POST /')]),
  sent('POST with an empty body', [request('POST /', 'Content-Length: 0')]),
  sent('GET with a body', [request('GET /', 'Content-Length: 2'), 'hi']),
  sent('OPTIONS *', [request('OPTIONS *')]),
  sent('extension method', [request('LIST /')]),
  sent('HTTP/1.0 without Host', [head('GET / HTTP/1.0')]),
  sent('HTTP/1.0 with keep-alive', [head('GET / HTTP/1.0', 'Host: a', 'Connection: keep-alive')]),
  sent('unescaped UTF-8 in the target', [request(`GET /?q=${utf8('ü')}`)]),
  sent('UTF-8 in a header', [request('GET /', `X-Test: ${utf8('ü报告')}`)]),
  sent('100 KB of headers', [
    request('GET /', `A: ${'a'.repeat(50_000)}`, `B: ${'b'.repeat(50_000)}`),
  ]),
  sent('3000 headers', [request('GET /', ...Array.from({ length: 3000 }, (_, n) => `X-${n}: v`))], {
    backends: ['node'],
  }),
  sent('Expect with 2 MB', [
    request('POST /', 'Expect: 100-continue', 'Content-Length: 2000000'),
    UPLOAD,
  ]),
  sent('unknown expectation', [request('POST /', 'Expect: other', 'Content-Length: 2'), 'hi']),
  sent('413 before a 2 MB upload is read', [
    request('POST /refuse', 'Content-Length: 2000000') + UPLOAD,
  ]),
  sent('413 instead of the body', [
    request('POST /refuse', 'Expect: 100-continue', 'Content-Length: 9'),
  ]),
  sent('half-close after the request', [GET], { halfClose: true }),
  sent('chunk extension and trailer', [
    request('POST /', CHUNKED, 'Trailer: X-Sum'),
    '2;a=b\r\nhi\r\n0\r\nX-Sum: 1\r\n\r\n',
  ]),
  sent('Trailer without chunks', [request('POST /', 'Trailer: X-Sum', 'Content-Length: 2'), 'hi']),
  sent('pipelining', [GET + request('HEAD /') + GET], {
    methods: ['GET', 'HEAD', 'GET'],
    backends: KEEPS_ALIVE,
  }),
  sent('upgrade', [request('GET /', ...UPGRADE), 'hello'], { tunnelBytes: 5, backends: ['node'] }),
  sent('2 MB through an upgrade', [request('GET /', ...UPGRADE), UPLOAD], {
    tunnelBytes: UPLOAD.length,
    backends: ['node'],
  }),
  sent('declined upgrade', [request('GET /', ...UPGRADE)], {
    backends: ['python-10', 'python-11', 'nginx'],
  }),
  sent('GET and upgrade in one write', [GET + request('GET /', ...UPGRADE)], {
    methods: ['GET', 'GET'],
    backends: ['python-11', 'nginx'],
  }),
  sent('h2c offer with a body', [request('POST /', ...H2C, 'Content-Length: 5'), `hello${GET}`], {
    methods: ['POST', 'GET'],
    backends: ['python-11', 'nginx'],
  }),
  sent('accepted CONNECT', [request('CONNECT shop:80'), 'hello'], {
    tunnelBytes: 5,
    backends: ['node'],
  }),
  sent('declined CONNECT', [request('CONNECT shop:80')], { backends: ['python-10', 'nginx'] }),
  sent('file', [request('GET /file.txt')], { backends: ['nginx'] }),
  sent('compressed file', [request('GET /file.txt', 'Accept-Encoding: gzip')], {
    backends: ['nginx'],
  }),
  sent('range', [request('GET /file.txt', 'Range: bytes=10-99999')], { backends: ['nginx'] }),
  sent('not modified', [request('GET /file.txt', 'If-None-Match: *')], { backends: ['nginx'] }),
  sent('trailer from nginx', [request('GET /?trailer=1')], { backends: ['nginx'] }),
];

const RESPONSES: readonly Case[] = [
  received('UTF-8 file name', [
    `${ok('Content-Length: 2', `Content-Disposition: attachment; filename="${utf8('ü报告')}"`)}hi`,
  ]),
  received('UTF-8 header, late body', [ok('Content-Length: 2', `X-Name: ${utf8('ü')}`), 'hi']),
  received('31 KB of cookies', [ok('Content-Length: 0', ...COOKIES)]),
  received('ESC in the reason', [
    head('HTTP/1.1 200 O\x1bK', 'Content-Length: 0', 'Connection: close'),
  ]),
  received('no reason', [head('HTTP/1.1 200', 'Content-Length: 0', 'Connection: close')]),
  received('control character in a value', [ok('Content-Length: 0', 'Set-Cookie: a=\x01')]),
  received('bare LF', ['HTTP/1.1 200 OK\nContent-Length: 2\nConnection: close\n\nhi']),
  received('103 and 102', [
    head('HTTP/1.1 103 Early Hints', 'Link: </a>', 'X-A: b'),
    head('HTTP/1.1 102 Processing'),
    ok('Content-Length: 0'),
  ]),
  received('100 without Expect', [head('HTTP/1.1 100 Continue') + ok('Content-Length: 0')]),
  received('gzip until close', [ok('Transfer-Encoding: gzip'), '\x1f\x8b\x08']),
  received('gzip in chunks', [
    ok('Transfer-Encoding: gzip, chunked'),
    '2\r\n\x1f\x8b\r\n0\r\n\r\n',
  ]),
  received('426', [
    head(
      'HTTP/1.1 426 Upgrade Required',
      'Content-Length: 0',
      'Connection: Upgrade, close',
      'Upgrade: TLS/1.3',
    ),
  ]),
  received('Trailer with HEAD', [ok('Trailer: X-Sum', CHUNKED)], { methods: ['HEAD'] }),
  received('Trailer with a length', [`${ok('Trailer: X-Sum', 'Content-Length: 2')}hi`]),
  received('304 with a length', [
    head('HTTP/1.1 304 Not Modified', 'Content-Length: 9', 'Connection: close'),
  ]),
  received('truncated body', [ok('Content-Length: 9'), 'hi']),
  received('truncated chunks', [ok(CHUNKED), '2\r\nhi\r\n']),
  sent(
    '101 with Trailer',
    [
      request(
        `GET ${rawTarget([`${head('HTTP/1.1 101 OK', 'Trailer: X-Sum', ...UPGRADE)}hi`])}`,
        ...UPGRADE,
      ),
    ],
    { tunnelBytes: 2, backends: SCRIPTED },
  ),
];

const rejected = (name: string, text: string, rule: string): Case =>
  sent(name, [text], { deviation: { status: 400, rule } });

const badGateway = (name: string, text: string, rule: string): Case =>
  received(name, [text], { deviation: { status: 502, rule } });

const DEVIATIONS: readonly Case[] = [
  rejected('two Host headers', request('GET /', 'Host: other'), 'RFC 9112, 3.2'),
  rejected('no Host header', head('GET / HTTP/1.1'), 'RFC 9112, 3.2'),
  rejected(
    'gzip without chunked',
    `${request('POST /', 'Transfer-Encoding: gzip')}hi`,
    'RFC 9112, 6.3',
  ),
  sent('gzip and chunked', [`${request('POST /', 'Transfer-Encoding: gzip, chunked')}0\r\n\r\n`], {
    deviation: { status: 501, rule: 'RFC 9112, 6.1' },
  }),
  rejected(
    'length and chunks',
    `${request('POST /', 'Content-Length: 5', CHUNKED)}0\r\n\r\n`,
    'RFC 9112, 6.1',
  ),
  rejected(
    'two lengths',
    `${request('POST /', 'Content-Length: 1', 'Content-Length: 2')}hi`,
    'RFC 9112, 6.3',
  ),
  rejected('chunks in HTTP/1.0', `${head('POST / HTTP/1.0', CHUNKED)}0\r\n\r\n`, 'RFC 9112, 6.1'),
  rejected('invalid chunk size', `${request('POST /', CHUNKED)}zz\r\n`, 'RFC 9112, 7.1'),
  rejected('folded request header', request('GET /', 'X-Test: a', ' b'), 'RFC 9112, 5.2'),
  rejected('space before a colon in a request', request('GET /', 'X-Test : a'), 'RFC 9112, 5.1'),
  badGateway('space before a colon', ok('Content-Length: 0', 'X-Name : a'), 'RFC 9112, 5.1'),
  badGateway('not HTTP', 'SSH-2.0-OpenSSH\r\n\r\n', 'RFC 9110, 15.6.3'),
  badGateway(
    'two response lengths',
    `${ok('Content-Length: 1', 'Content-Length: 2')}hi`,
    'RFC 9112, 6.3',
  ),
  badGateway('101 that was not asked for', head('HTTP/1.1 101 OK', ...UPGRADE), 'RFC 9110, 7.8'),
  received(
    'response with length and chunks',
    [`${ok('Content-Length: 1', CHUNKED)}2\r\nhi\r\n0\r\n\r\n`],
    { deviation: { status: 200, rule: 'RFC 9112, 6.3', has: /"fields":\[\].*"body":"hi"/ } },
  ),
  received('folded response header', [ok('Content-Length: 0', 'X-Name: a', ' b')], {
    deviation: { status: 200, rule: 'RFC 9112, 5.2', has: /"X-Name: a +b"/ },
  }),
  sent('absolute target', [request('GET http://other/a?b')], {
    deviation: { status: 200, rule: 'RFC 9112, 3.2.2', has: /GET \/a\?b .*other/ },
  }),
];

export const FIXED_CASES: readonly Case[] = [...REQUESTS, ...RESPONSES, ...DEVIATIONS];
