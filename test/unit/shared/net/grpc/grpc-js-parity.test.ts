// Differential test: each request goes to the built-in server and to grpc-js, and the client must
// see the same response.
import { once } from 'node:events';
import {
  type ClientHttp2Session,
  connect,
  constants,
  type IncomingHttpHeaders,
  type OutgoingHttpHeaders,
} from 'node:http2';
import { gzipSync } from 'node:zlib';
import { type handleUnaryCall, Metadata, Server, status } from '@grpc/grpc-js';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { serviceNames } from '../../../../../src/shared/schema/service-names.ts';
import { bindGrpc } from '../../../../support/bind-grpc.ts';
import { rawService } from '../../../../support/raw-service.ts';
import { pollUntil } from '../../../../support/poll.ts';
import { framed, RawSession } from './raw-call.ts';
import { servedLimits, serveMethods } from './serve-methods.ts';

const PATH = '/grpc.health.v1.Health/Check';
const MAX = 4000;
const NON_ASCII = '100 % für\nalle: 日本';

const notCalled = (): void => undefined;

/** The call as seen by the handler. */
interface SeenCall {
  readonly request: Buffer;
  readonly peer: string;
  readonly header: (name: string) => string | undefined;
  readonly hasDeadline: boolean;
}

interface Failure {
  readonly code: status;
  readonly details: string;
  readonly fields: readonly (readonly [name: string, value: string | Buffer])[];
}

/** A server, and one connection to it. */
interface Side {
  readonly session: ClientHttp2Session;
  readonly calls: SeenCall[];
  /** Calls whose handler was notified of a cancel. */
  readonly cancelled: string[];
  stop(): void;
}

/** Echoes the request, unless its first letter selects another response. Undefined: no response. */
function replyTo(request: Buffer): Buffer | Failure | undefined {
  const mode = request.toString('latin1', 0, 1);
  if (mode === 'w') return undefined;
  if (mode === 'b') return Buffer.alloc(MAX + 1);
  if (mode !== 'f') return request;
  const fields = [
    ['details-bin', Buffer.from([0, 255, 7])],
    ['word', 'one, two'],
  ] as const;
  return { code: status.NOT_FOUND, details: NON_ASCII, fields };
}

async function startBuiltin(): Promise<Side> {
  const calls: SeenCall[] = [];
  const cancelled: string[] = [];
  const served = await serveMethods(
    {
      [PATH]: {
        requests: 'one',
        begin: (call, request) => {
          calls.push({
            request,
            peer: call.connection.peer,
            header: (name) => call.header(name),
            hasDeadline: call.deadlineMs !== undefined,
          });
          call.onCancel = () => cancelled.push(request.toString());
          const reply = replyTo(request);
          if (Buffer.isBuffer(reply)) call.respond(reply);
          else if (reply !== undefined) {
            const fields = reply.fields.map(([name, value]) => ({
              name,
              value: typeof value === 'string' ? value : value.toString('base64'),
            }));
            call.fail({ ...reply, fields });
          }
        },
      },
    },
    { limits: servedLimits({ messageIn: MAX, messageOut: MAX }) },
  );
  const session = connect(`http://127.0.0.1:${served.port}`);
  const stop = (): void => {
    session.destroy();
    served.stop();
  };
  return { session, calls, cancelled, stop };
}

async function startGrpcJs(): Promise<Side> {
  const server = new Server({
    'grpc.max_receive_message_length': MAX,
    'grpc.max_send_message_length': MAX,
  });
  const calls: SeenCall[] = [];
  const cancelled: string[] = [];
  const check: handleUnaryCall<Buffer, Buffer> = (call, callback) => {
    const { request, metadata } = call;
    calls.push({
      request,
      peer: call.getPeer(),
      header: (name) => metadata.get(name)[0]?.toString(),
      hasDeadline: Number.isFinite(call.getDeadline()),
    });
    const reply = replyTo(request);
    call.on('cancelled', () => {
      if (reply === undefined) cancelled.push(request.toString());
    });
    if (Buffer.isBuffer(reply)) callback(null, reply);
    else if (reply !== undefined) {
      const trailers = new Metadata();
      for (const [name, value] of reply.fields) trailers.set(name, value);
      callback({ ...reply, metadata: trailers });
    }
  };
  server.addService(rawService(serviceNames.health), {
    Check: check,
    List: check,
    Watch: notCalled,
  });
  const port = await bindGrpc(server);
  const session = connect(`http://127.0.0.1:${port}`);
  const stop = (): void => {
    session.destroy();
    server.forceShutdown();
  };
  return { session, calls, cancelled, stop };
}

let builtin: Side;
let grpcJs: Side;
beforeAll(async () => {
  [builtin, grpcJs] = await Promise.all([startBuiltin(), startGrpcJs()]);
});
afterAll(() => {
  builtin.stop();
  grpcJs.stop();
});

const frame = (text: string | Buffer, flag = 0): Buffer => framed(Buffer.from(text), flag);

interface Request {
  readonly parts: readonly Buffer[];
  readonly headers?: OutgoingHttpHeaders;
  /** The client never half-closes. */
  readonly open?: true;
}

/**
 * Normalizes irrelevant differences: the date, the percent-encoding of the message, and the kind of
 * method, which grpc-js names wrongly.
 */
const normalize = (headers: IncomingHttpHeaders): object => ({
  ...headers,
  date: '',
  'grpc-message': decodeURIComponent(String(headers['grpc-message'])).replace(
    /server streaming method (.*)/,
    'the method $1, which takes exactly one',
  ),
});

/** Sends the request and collects the whole response. */
async function send({ session }: Side, { parts, headers = {}, open }: Request): Promise<object> {
  const stream = session.request({
    ':method': 'POST',
    ':path': PATH,
    'content-type': 'application/grpc',
    te: 'trailers',
    ...headers,
  });
  const seen: { headers?: object; trailers?: object; body: string } = { body: '' };
  stream.on('response', (got) => {
    seen.headers = normalize(got);
  });
  stream.on('trailers', (got) => {
    seen.trailers = normalize(got);
  });
  stream.on('data', (chunk: Buffer) => {
    seen.body += chunk.toString('hex');
  });
  const ended = new Promise((resolve) => stream.once('end', resolve).once('close', resolve));
  stream.on('error', () => undefined);
  for (const part of parts) {
    await new Promise((resolve) => stream.write(part, resolve));
    // Makes each part arrive separately.
    await new Promise((resolve) => session.ping(resolve));
  }
  if (open === undefined) stream.end();
  await ended;
  if (open === true) stream.close(constants.NGHTTP2_CANCEL);
  // Comparing a long body would be slow.
  return { ...seen, body: `${seen.body.length} ${seen.body.slice(0, 99)}` };
}

const big = frame(Buffer.alloc(MAX, 'x'));

describe('a request', () => {
  const cases: readonly (readonly [string, number | undefined, Request])[] = [
    ['in one part', 0, { parts: [frame('hello')] }],
    ['of no bytes', 0, { parts: [frame('')] }],
    [
      'split inside its prefix',
      0,
      { parts: [0, 2, 5, 7].map((at, n, all) => frame('hello').subarray(at, all[n + 1])) },
    ],
    ['as large as allowed', 0, { parts: [big.subarray(0, 900), big.subarray(900)] }],
    ['one byte larger', status.RESOURCE_EXHAUSTED, { parts: [frame(Buffer.alloc(MAX + 1))] }],
    ['that is never sent', status.UNIMPLEMENTED, { parts: [] }],
    ['sent twice', status.UNIMPLEMENTED, { parts: [Buffer.concat([frame('a'), frame('b')])] }],
    ['sent twice, in parts', status.UNIMPLEMENTED, { parts: [frame('a'), frame('b')] }],
    [
      'that is compressed',
      0,
      { parts: [frame(gzipSync('hello'), 1)], headers: { 'grpc-encoding': 'gzip' } },
    ],
    ['that fails, with details', status.NOT_FOUND, { parts: [frame('fail')] }],
    ['whose response is too large', status.RESOURCE_EXHAUSTED, { parts: [frame('big')] }],
    [
      'with another content type',
      undefined,
      { parts: [frame('a')], headers: { 'content-type': 'text/plain' } },
    ],
    [
      'to an unknown method',
      status.UNIMPLEMENTED,
      { parts: [frame('a')], headers: { ':path': '/a.B/C' } },
    ],
    ['with a deadline', 0, { parts: [frame('a')], headers: { 'grpc-timeout': '20S' } }],
    [
      'that exceeds its deadline',
      status.DEADLINE_EXCEEDED,
      { parts: [frame('wait')], headers: { 'grpc-timeout': '50m' } },
    ],
    [
      'that is still open at its deadline',
      status.DEADLINE_EXCEEDED,
      { parts: [frame('a')], headers: { 'grpc-timeout': '50m' }, open: true },
    ],
    [
      'with an invalid grpc-timeout',
      status.INTERNAL,
      { parts: [frame('a')], headers: { 'grpc-timeout': 'soon' } },
    ],
  ];
  test.for(cases)('%s', async ([, code, request]) => {
    const [got, expected] = await Promise.all([send(builtin, request), send(grpcJs, request)]);
    expect(got).toEqual(expected);
    const { headers, trailers } = got as { headers: object; trailers?: object };
    expect(Object.entries({ ...headers, ...trailers })).toContainEqual(
      code === undefined ? [':status', 415] : ['grpc-status', String(code)],
    );
  });
});

describe('unlike grpc-js, the built-in server rejects', () => {
  const compressed = [frame('hello', 1)];
  test.for([
    ['GET', { parts: [], headers: { ':method': 'GET' } }, { ':status': 405, allow: 'POST' }],
    ['PUT', { parts: [frame('a')], headers: { ':method': 'PUT' } }, { ':status': 405 }],
    ['compression without an encoding', { parts: compressed }, { 'grpc-status': '13' }],
    [
      'compression with the encoding identity',
      { parts: compressed, headers: { 'grpc-encoding': 'identity' } },
      { 'grpc-status': '13' },
    ],
    [
      'an unknown encoding with a list of the known ones',
      { parts: compressed, headers: { 'grpc-encoding': 'snappy' } },
      { 'grpc-status': '12', 'grpc-accept-encoding': 'identity,deflate,gzip' },
    ],
  ] as const)('%s', async ([, request, headers]) => {
    const before = builtin.calls.length;
    expect(await send(builtin, request)).toMatchObject({ headers });
    expect(builtin.calls).toHaveLength(before);
  });

  test('a missing message without calling the method a streaming one', async () => {
    using session = new RawSession(`127.0.0.1:${builtin.session.socket.remotePort}`);
    const [headers] = (await once(session.call(PATH).stream.end(), 'response')) as [object];
    expect(JSON.stringify(headers)).toContain(encodeURI('which takes exactly one'));
  });
});

test('request metadata reaches the handler', async () => {
  const headers = { authorization: 'Bearer x', word: ['one', 'two'], 'grpc-timeout': '20S' };
  const results = await Promise.all(
    [builtin, grpcJs].map(async (side) => {
      await send(side, { parts: [frame('a')], headers });
      const call = side.calls.at(-1);
      return {
        headers: ['authorization', 'word', 'absent'].map((name) => call?.header(name)),
        hasDeadline: call?.hasDeadline,
        isPeer: call?.peer === `127.0.0.1:${side.session.socket.localPort}`,
      };
    }),
  );
  expect(results[0]).toEqual(results[1]);
  expect(results[0]).toEqual({
    headers: ['Bearer x', 'one, two', undefined],
    hasDeadline: true,
    isPeer: true,
  });
});

test('a handler is notified when the client cancels', async () => {
  for (const side of [builtin, grpcJs]) {
    const headers = { ':method': 'POST', ':path': PATH, 'content-type': 'application/grpc' };
    const stream = side.session.request(headers);
    stream.on('error', () => undefined);
    stream.end(frame('wait for me'));
    const hasArrived = (): boolean => side.calls.at(-1)?.request.toString() === 'wait for me';
    await pollUntil(hasArrived, { what: 'the call' });
    stream.close(constants.NGHTTP2_CANCEL);
    const isCancelled = (): boolean => side.cancelled.at(-1) === 'wait for me';
    await pollUntil(isCancelled, { what: 'the cancellation' });
  }
});
