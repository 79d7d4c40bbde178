// The requests that the proxy does not forward, with the status and the reason for the client.
import { MAX_HEAD_BYTES, type Message } from './parser.ts';
import type { ParseError } from './llhttp.ts';

export interface Rejection {
  readonly kind: 'rejection';
  readonly status: number;
  readonly reason: string;
}

export const rejection = (status: number, reason: string): Rejection => ({
  kind: 'rejection',
  status,
  reason,
});

const USE_TCP_MODE = 'use a proxy without --http';

export function parseRejection({ code, reason }: ParseError): Rejection {
  if (code === 'HPE_HEADER_OVERFLOW') {
    return rejection(431, `the request headers exceed ${MAX_HEAD_BYTES} bytes`);
  }
  if (code === 'HPE_PAUSED_H2_UPGRADE') {
    return rejection(505, `this port does not speak HTTP/2, which gRPC needs: ${USE_TCP_MODE}`);
  }
  if (code === 'TLS_HANDSHAKE') {
    return rejection(400, `this port does not speak TLS: call it with http://, or ${USE_TCP_MODE}`);
  }
  return rejection(400, `invalid request: ${reason}`);
}

/** Checks the rules of RFC 9112 (sections 3.2, 6.1 and 6.3) that llhttp leaves to its caller. */
export function validate({ method, version, fields, framing }: Message): Rejection | undefined {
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
  if (framing !== 'chunked') return undefined;
  if (version !== '1.1') return rejection(400, 'Transfer-Encoding requires HTTP/1.1');
  // An instance that does not know a transfer coding could parse the body as another request.
  if (fields.get('transfer-encoding')?.toLowerCase() === 'chunked') return undefined;
  return rejection(501, 'Transfer-Encoding must be chunked: compress with Content-Encoding');
}
