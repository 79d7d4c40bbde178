// Builds the head of a request that an instance receives.
import { isIdempotent } from '../../../client/index.ts';
import type { RouteName } from '../events.ts';
import type { Fields } from './fields.ts';
import type { Message } from './parser.ts';
import type { RequestTarget } from './target.ts';
import { loopLine } from './loop.ts';

export interface RequestHead {
  /** The request line and header section for the instance. */
  readonly text: string;
  readonly isChunked: boolean;
  /** The declared Content-Length, or 0. */
  readonly contentLength: number;
  /** The instance may switch protocols: an Upgrade or a CONNECT. */
  readonly mayTunnel: boolean;
  readonly expectsContinue: boolean;
  readonly isIdempotent: boolean;
  /** NTLM and Negotiate authenticate the connection, not just this request (RFC 4559). */
  readonly authenticatesConnection: boolean;
}

/** The port of a host, or of the first one in a list. */
const PORT = /^[^,]*:(\d+)[ \t]*(?:,|$)/;

export function requestHead(
  request: Message,
  { authority, path }: RequestTarget,
  route: RouteName,
  clientAddress: string,
): RequestHead {
  const { method, version, fields, framing } = request;
  let text = `${method} ${path} HTTP/${version}\r\n`;
  if (authority !== undefined) text += `Host: ${authority}\r\n`;
  text += fields.lines(
    (name) =>
      (name === 'host' && authority !== undefined) ||
      (name === 'proxy-authorization' && method !== 'CONNECT') ||
      name === 'cdn-loop' ||
      name === 'x-forwarded-for' ||
      name === 'x-forwarded-proto' ||
      name === 'x-forwarded-host',
  );
  const host = authority ?? fields.get('host') ?? '';
  text += forwardedLines(fields, clientAddress, host) + loopLine(request, route);
  const te = fields.get('te');
  if (te !== undefined && /\btrailers\b/i.test(te)) text += 'TE: trailers\r\n';

  const protocol = upgradeProtocol(request, fields);
  if (protocol !== undefined) text += `Connection: Upgrade\r\nUpgrade: ${protocol}\r\n\r\n`;
  else text += 'Connection: keep-alive\r\n\r\n';
  return {
    text,
    isChunked: framing === 'chunked',
    contentLength: typeof framing === 'number' ? framing : 0,
    mayTunnel: protocol !== undefined || method === 'CONNECT',
    expectsContinue: fields.has('expect'),
    isIdempotent: isIdempotent(method, fields.has('idempotency-key')),
    authenticatesConnection: authenticatesConnection(fields),
  };
}

export function authenticatesConnection(fields: Fields): boolean {
  const credentials = fields.get('authorization');
  return credentials !== undefined && /^(?:NTLM|Negotiate) /i.test(credentials);
}

function forwardedLines(fields: Fields, address: string, host: string): string {
  const earlier = fields.get('x-forwarded-for');
  const publicHost = fields.get('x-forwarded-host') ?? host;
  let text =
    `X-Forwarded-For: ${earlier === undefined ? address : `${earlier}, ${address}`}\r\n` +
    `X-Forwarded-Proto: ${fields.get('x-forwarded-proto') ?? 'http'}\r\n` +
    `X-Forwarded-Host: ${publicHost}\r\n`;
  // With X-Forwarded-Proto alone, Tomcat assumes the default port in its redirects.
  const port = fields.has('x-forwarded-port') ? undefined : PORT.exec(publicHost)?.[1];
  if (port !== undefined) text += `X-Forwarded-Port: ${port}\r\n`;
  if (!fields.has('forwarded')) return text;
  return `${text}Forwarded: for=${address.includes(':') ? `"[${address}]"` : address}\r\n`;
}

/** An upgrade to h2c is ignored: all later requests would bypass load balancing. */
function upgradeProtocol({ isUpgrade, version }: Message, fields: Fields): string | undefined {
  if (!isUpgrade || version !== '1.1') return undefined;
  const protocol = fields.get('upgrade');
  return protocol === undefined || /\bh2c\b/i.test(protocol) ? undefined : protocol;
}
