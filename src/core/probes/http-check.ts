// An HTTP check: one request on its own connection. The result depends on the status code, and on
// the body if the check expects a substring. The body is always read up to a limit.
import { request } from 'node:http';
import { type ClientHttp2Stream, connect, constants } from 'node:http2';
import { Duplex, type Readable } from 'node:stream';
import { formatAddress } from '../../shared/net/address/address.ts';
import { isExpectedStatus } from '../../shared/text/status-ranges.ts';
import { printable } from '../../shared/text/printable.ts';
import { redactSecrets } from '../../shared/model/access/redact-secrets.ts';
import type { HttpTarget } from '../registry/index.ts';
import { wholeCharacters } from './body-rules.ts';
import type { Connection, Connector, Destination } from './connection.ts';
import { type Exchange, HTTP2_LIMITS, MAX_HEADER_BYTES, type ResultSink } from './exchange.ts';

const MAX_BODY_BYTES = 64 * 1024;
const REDIRECT_STATUSES = new Set([301, 302, 303, 307, 308]);

export function httpExchange(
  connector: Connector,
  destination: Destination,
  target: HttpTarget,
  userAgent: string,
): Exchange {
  const { path, method, headers, host } = target;
  const defaultName = host === '' ? destination.host : withoutPort(host);
  const connection = connector.open(destination, { ...target, defaultName, protocol: 'http/1.1' });
  let isRequested = false;
  const send = (sink: ResultSink): void => {
    const outgoing = request({
      createConnection: () => streamOver(connection),
      setHost: false,
      maxHeaderSize: MAX_HEADER_BYTES,
      // Accepts what curl does, such as LF line ends. This is safe: strict parsing only guards
      // against response smuggling, and this connection carries a single response.
      insecureHTTPParser: true,
      method: method === '' ? 'GET' : method,
      path: path === '' ? '/' : path,
      headers: {
        host: host === '' ? formatAddress(destination) : host,
        'user-agent': userAgent,
        accept: '*/*',
        ...Object.fromEntries(headers),
        ...contentLength(target),
        connection: 'close',
      },
    });
    outgoing.on('error', sink.failed);
    outgoing.on('response', (response) => {
      const head = { status: response.statusCode ?? 0, location: response.headers.location };
      readResponse(head, response, target, sink);
    });
    // A Buffer, because Node would encode the headers and a string body together.
    outgoing.end(target.body === '' ? undefined : Buffer.from(target.body));
    isRequested = true;
  };
  return {
    socket: connection.socket,
    start: (sink) => connection.whenEstablished(() => send(sink), sink.failed),
    finish: (remainingMs) => connection.finish(isRequested ? remainingMs : 0),
  };
}

/** The same check for a TLS server that supports only HTTP/2. */
export function http2Exchange(
  connector: Connector,
  destination: Destination,
  target: HttpTarget,
  userAgent: string,
): Exchange {
  const { path, method, headers, host } = target;
  const defaultName = host === '' ? destination.host : withoutPort(host);
  const connection = connector.open(destination, { ...target, defaultName, protocol: 'h2' });
  const { socket } = connection;
  let call: ClientHttp2Stream | undefined;
  const send = (sink: ResultSink): void => {
    const address = formatAddress(destination);
    const session = connect(`https://${address}`, {
      ...HTTP2_LIMITS,
      createConnection: () => socket,
    });
    session.on('error', sink.failed);
    const stream = session.request(
      {
        ':method': method === '' ? 'GET' : method,
        ':path': path === '' ? '/' : path,
        ':authority': host === '' ? address : host,
        'user-agent': userAgent,
        accept: '*/*',
        ...Object.fromEntries([...headers].map(([name, value]) => [name.toLowerCase(), value])),
        ...contentLength(target),
      },
      { endStream: target.body === '' },
    );
    if (target.body !== '') stream.end(target.body);
    call = stream;
    stream.on('error', sink.failed);
    stream.on('response', ({ ':status': status = 0, location }) =>
      readResponse({ status, location }, stream, target, sink),
    );
    stream.once('close', () => {
      sink.responded(false, 'no HTTP/2 answer');
      // Sends GOAWAY and a FIN, and reads until the peer closes.
      connection.close(() => session.close());
    });
  };
  return {
    socket,
    start: (sink) => connection.whenEstablished(() => send(sink), sink.failed),
    finish(remainingMs) {
      if (call === undefined) connection.finish(0);
      else connection.finish(remainingMs, () => call?.close(constants.NGHTTP2_CANCEL));
    },
  };
}

/**
 * Node's HTTP client destroys its socket when it is done. This wrapper stream closes the connection
 * with a FIN instead.
 */
function streamOver(connection: Connection): Duplex {
  const { socket } = connection;
  const stream = new Duplex({
    allowHalfOpen: false,
    read: () => undefined,
    write(chunk: Buffer, _encoding, done) {
      socket.write(chunk);
      done();
    },
    final(done) {
      connection.close();
      done();
    },
    destroy(error, done) {
      connection.close();
      done(error);
    },
  });
  socket.on('data', (chunk: Buffer) => stream.destroyed || stream.push(chunk));
  socket.once('end', () => stream.push(null));
  return stream;
}

const contentLength = ({ body }: HttpTarget): Readonly<Record<string, string>> =>
  body === '' ? {} : { 'content-length': String(Buffer.byteLength(body)) };

interface ResponseHead {
  readonly status: number;
  readonly location: string | undefined;
}

/** Reports the result, unless it depends on the body. */
function evaluateHead(
  { status, location }: ResponseHead,
  response: Readable,
  target: HttpTarget,
  sink: ResultSink,
): void {
  const { maxRedirects, warningStatuses, expectedStatuses, bodyContains } = target;
  if (maxRedirects > 0 && location && REDIRECT_STATUSES.has(status)) {
    sink.redirected({ status, location });
  } else if (warningStatuses !== '' && isExpectedStatus(warningStatuses, status)) {
    sink.warned(String(status));
  } else if (!isExpectedStatus(expectedStatuses, status)) {
    // A successful response is never kept: a check could otherwise read any internal page (SSRF).
    if (target.failureBodyBytes > 0 && status >= 400)
      keepBody(String(status), response, target.failureBodyBytes, sink);
    else sink.responded(false, maxRedirects > 0 ? String(status) : describe(status));
  } else if (bodyContains === '') sink.responded(true, String(status));
}

function keepBody(output: string, response: Readable, maxBytes: number, sink: ResultSink): void {
  let start = Buffer.alloc(0);
  sink.failing(output, '');
  response.on('data', (chunk: Buffer) => {
    if (start.length === maxBytes) return;
    start = Buffer.concat([start, chunk.subarray(0, maxBytes - start.length)]);
    const line = printable(redactSecrets(wholeCharacters(start)).replaceAll(/\s+/g, ' ').trim());
    // Replacements can be longer than what they replace.
    sink.failing(output, wholeCharacters(Buffer.from(line).subarray(0, maxBytes)));
    if (start.length === maxBytes) sink.responded(false, output);
  });
}

function readResponse(
  head: ResponseHead,
  response: Readable,
  target: HttpTarget,
  sink: ResultSink,
): void {
  const expected = Buffer.from(target.bodyContains);
  const { status } = head;
  evaluateHead(head, response, target, sink);
  let remainingBytes = MAX_BODY_BYTES;
  // The end of the previous chunks, in case the substring spans several of them.
  let tail = Buffer.alloc(0);
  response.on('data', (chunk: Buffer) => {
    if (expected.length > 0) {
      const window = Buffer.concat([tail, chunk.subarray(0, remainingBytes)]);
      if (window.includes(expected)) sink.responded(true, String(status));
      tail = window.subarray(-expected.length);
    }
    remainingBytes -= chunk.length;
    if (remainingBytes >= 0) return;
    sink.responded(false, `${status}, but the first 64 KiB of the body lack the expected text`);
    response.destroy();
  });
  response.on('end', () =>
    sink.responded(false, `${status}, but the body lacks the expected text`),
  );
  response.on('error', () => sink.responded(false, `${status}, but the body is incomplete`));
}

const describe = (status: number): string =>
  status >= 300 && status <= 399 ? `${status}, and redirects are not followed` : String(status);

const withoutPort = (host: string): string => host.replace(/:\d*$/, '').replace(/^\[|\]$/g, '');
