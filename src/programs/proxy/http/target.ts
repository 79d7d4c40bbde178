// Reads the host and the path that a request names (RFC 9112, section 3.2).
import type { Message } from './parser.ts';
import { type Rejection, rejection } from './rejection.ts';

export interface RequestTarget {
  readonly kind: 'target';
  /** The host and port of an absolute target or of CONNECT. It overrides the Host header. */
  readonly authority: string | undefined;
  /** The target for the instance. */
  readonly path: string;
}

const ABSOLUTE_FORM = /^https?:\/\/([^/?#@]+)([/?].*)?$/i;
const AUTHORITY_FORM = /^[^/?#@]+$/;

export function requestTarget({ method, target }: Message): RequestTarget | Rejection {
  // RPC protocols, such as Go's net/rpc, send CONNECT with a path.
  if (target.startsWith('/') || target === '*') {
    return { kind: 'target', authority: undefined, path: target };
  }
  if (method === 'CONNECT') {
    return AUTHORITY_FORM.test(target)
      ? { kind: 'target', authority: target, path: target }
      : rejection(400, 'invalid target of CONNECT: use SERVICE:PORT');
  }
  const [, authority, path = ''] = ABSOLUTE_FORM.exec(target) ?? [];
  if (authority === undefined) {
    return rejection(400, 'invalid request target: use a path, or an http URL without a user name');
  }
  return { kind: 'target', authority, path: path.startsWith('/') ? path : `/${path}` };
}
