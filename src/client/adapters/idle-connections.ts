// Applies the SDK's idle timeout to the connections that `fetch` has used for instances. They
// belong to the application's dispatcher and are observed through undici's diagnostics channels.
import { subscribe } from 'node:diagnostics_channel';
import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { IDLE_TIMEOUT_MS } from './idle-timeout.ts';

/** Each channel has `request`, and at most one of the other fields. */
interface UndiciEvent {
  readonly request: object;
  readonly socket: Socket;
  readonly response: { readonly headers: unknown };
}

/** The connection of each request to an instance. */
const sockets = new WeakMap<object, Socket>();
/** The latest request on each of those connections, which may be one of the application's. */
const latest = new WeakMap<Socket, object>();
let isObserving = false;
let isSending = false;

/** Call from the handler of a request, when undici is about to send it. */
export function closeWhenIdle(): void {
  if (!isObserving) {
    observe('undici:client:sendHeaders', onSend);
    observe('undici:request:headers', onResponse);
    observe('undici:request:trailers', onEnd);
  }
  isObserving = true;
  isSending = true;
}

function observe(name: string, listener: (event: UndiciEvent) => void): void {
  subscribe(name, (event) => listener(event as UndiciEvent));
}

function onSend({ request, socket }: UndiciEvent): void {
  // An HTTP/2 server announces its close with GOAWAY.
  const applies = isSending && !(socket instanceof TLSSocket && socket.alpnProtocol === 'h2');
  isSending = false;
  if (latest.has(socket)) socket.setTimeout(0);
  else if (applies) socket.once('timeout', () => socket.destroy());
  else return;
  latest.set(socket, request);
  if (applies) sockets.set(request, socket);
}

const isKeepAlive = (name: Buffer, at: number): boolean =>
  at % 2 === 0 && name.length === 10 && /^keep-alive$/i.test(String(name));

/** undici itself follows a timeout that the server announces. */
function onResponse({ request, response: { headers } }: UndiciEvent): void {
  if (!sockets.has(request) || !Array.isArray(headers)) return;
  const at = headers.findIndex(isKeepAlive);
  if (at >= 0 && /timeout=\d/.test(String(headers[at + 1]))) sockets.delete(request);
}

function onEnd({ request }: UndiciEvent): void {
  const socket = sockets.get(request);
  if (socket !== undefined && latest.get(socket) === request) socket.setTimeout(IDLE_TIMEOUT_MS);
}
