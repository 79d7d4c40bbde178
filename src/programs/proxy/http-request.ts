// Validates the head of a client's request and builds the head that the instance receives.
import { isIdempotent } from '../../client/index.ts';
import type { Fields } from './http-fields.ts';
import { MAX_HEAD_BYTES, type Message } from './http-parser.ts';
import type { ParseError } from './llhttp.ts';

/** A request that the proxy does not forward. */
export interface Rejection {
  readonly kind: 'rejection';
  readonly status: number;
  readonly reason: string;
}

export interface RequestHead {
  readonly kind: 'request';
  /** The request line and header section for the instance. */
  readonly text: string;
  /** The host of an absolute target, or else the Host header, or else ''. */
  readonly host: string;
  readonly isChunked: boolean;
  /** The declared Content-Length, or 0. */
  readonly contentLength: number;
  /** The instance may switch protocols: an Upgrade or a CONNECT. */
  readonly mayTunnel: boolean;
  readonly expectsContinue: boolean;
  readonly isIdempotent: boolean;
  /** False if the upstream connection must not serve another request afterwards. */
  readonly allowsReuse: boolean;
  /** NTLM and Negotiate authenticate the connection, not just this request (RFC 4559). */
  readonly authenticatesConnection: boolean;
}

const ABSOLUTE_FORM = /^https?:\/\/([^/?#@]+)([/?].*)?$/i;

export const rejection = (status: number, reason: string): Rejection => ({
  kind: 'rejection',
  status,
  reason,
});

export function parseRejection({ code, reason }: ParseError): Rejection {
  return code === 'HPE_HEADER_OVERFLOW'
    ? rejection(431, `the request headers exceed ${MAX_HEAD_BYTES} bytes`)
    : rejection(400, `invalid request: ${reason}`);
}

export function requestHead(request: Message, clientAddress: string): RequestHead | Rejection {
  const { method, version, fields, framing } = request;
  const coding = fields.get('transfer-encoding');
  const rejected = validate(request);
  if (rejected !== undefined) return rejected;

  // An absolute target, as sent to a web proxy, replaces Host (RFC 9112, section 3.2.2).
  const absolute = request.target.startsWith('/') ? null : ABSOLUTE_FORM.exec(request.target);
  const authority = absolute?.[1];
  const path = absolute?.[2] ?? '';
  const target = absolute === null ? request.target : path.startsWith('/') ? path : `/${path}`;
  let text = `${method} ${target} HTTP/${version}\r\n`;
  if (authority !== undefined) text += `Host: ${authority}\r\n`;
  text += fields.lines(
    (name) =>
      (name === 'host' && authority !== undefined) ||
      (name === 'proxy-authorization' && method !== 'CONNECT') ||
      name === 'x-forwarded-for' ||
      name === 'x-forwarded-proto' ||
      name === 'x-forwarded-host',
  );
  const host = authority ?? fields.get('host') ?? '';
  text += forwardedLines(fields, clientAddress, host);
  const te = fields.get('te');
  if (te !== undefined && /\btrailers\b/i.test(te)) text += 'TE: trailers\r\n';

  const protocol = upgradeProtocol(request, fields);
  // An instance that does not know a transfer coding could parse the body as another request.
  const hasPlainFraming = coding === undefined || coding.toLowerCase() === 'chunked';
  if (protocol !== undefined) text += `Connection: Upgrade\r\nUpgrade: ${protocol}\r\n\r\n`;
  else text += hasPlainFraming ? 'Connection: keep-alive\r\n\r\n' : 'Connection: close\r\n\r\n';
  const mayTunnel = protocol !== undefined || method === 'CONNECT';
  return {
    kind: 'request',
    text,
    host,
    isChunked: framing === 'chunked',
    contentLength: typeof framing === 'number' ? framing : 0,
    mayTunnel,
    expectsContinue: fields.has('expect'),
    isIdempotent: isIdempotent(method, fields.has('idempotency-key')),
    allowsReuse: hasPlainFraming && !mayTunnel,
    authenticatesConnection: authenticatesConnection(fields),
  };
}

export function authenticatesConnection(fields: Fields): boolean {
  const credentials = fields.get('authorization');
  return credentials !== undefined && /^(?:NTLM|Negotiate) /i.test(credentials);
}

/** Checks the rules of RFC 9112 (sections 3.2, 6.1 and 6.3) that llhttp leaves to its caller. */
function validate({ method, version, fields, framing }: Message): Rejection | undefined {
  if (version !== '1.1' && version !== '1.0') {
    return rejection(505, `HTTP/${version} is not supported: use HTTP/1.1`);
  }
  if (fields.isRepeated('host')) return rejection(400, 'the request has more than one Host header');
  if (version === '1.1' && !fields.has('host')) {
    return rejection(400, 'the request has no Host header: add one, as in "Host: SERVICE"');
  }
  if (method === 'CONNECT' && framing !== 0) {
    return rejection(400, 'a CONNECT request cannot have a body');
  }
  if (framing !== 'chunked' || version === '1.1') return undefined;
  return rejection(400, 'Transfer-Encoding requires HTTP/1.1');
}

function forwardedLines(fields: Fields, address: string, host: string): string {
  const earlier = fields.get('x-forwarded-for');
  const text =
    `X-Forwarded-For: ${earlier === undefined ? address : `${earlier}, ${address}`}\r\n` +
    `X-Forwarded-Proto: ${fields.get('x-forwarded-proto') ?? 'http'}\r\n` +
    `X-Forwarded-Host: ${fields.get('x-forwarded-host') ?? host}\r\n`;
  if (!fields.has('forwarded')) return text;
  return `${text}Forwarded: for=${address.includes(':') ? `"[${address}]"` : address}\r\n`;
}

/** An upgrade to h2c is ignored: all later requests would bypass load balancing. */
function upgradeProtocol({ isUpgrade, version }: Message, fields: Fields): string | undefined {
  if (!isUpgrade || version !== '1.1') return undefined;
  const protocol = fields.get('upgrade');
  return protocol === undefined || /\bh2c\b/i.test(protocol) ? undefined : protocol;
}
