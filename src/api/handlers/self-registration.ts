// Links self-registered instances to the gRPC connection of their call, and reports its close.
import type { Socket } from 'node:net';
import type { Registrants } from '../../core/ports/registrants.ts';
import type { RegistrationRef } from '../../core/registry/index.ts';
import type { CallContext, Caller } from '../auth/caller.ts';

/** Any other error, such as a timeout, does not show that the client's side has closed. */
const RESET_CODES: ReadonlySet<unknown> = new Set(['ECONNRESET', 'EPIPE']);

const observed = new WeakSet<Socket>();

/** Call once the registration or heartbeat is acknowledged. */
export function linkToCaller(
  { node: { registrants } }: CallContext,
  { socket, isHttp }: Caller,
  instance: RegistrationRef,
): void {
  // An HTTP client closes its connections whenever they are idle.
  if (socket === undefined || isHttp) return;
  if (!observed.has(socket)) observe(socket, registrants);
  registrants.link(socket, instance);
}

function observe(socket: Socket, registrants: Registrants): void {
  observed.add(socket);
  const report = (): void => {
    const error: NodeJS.ErrnoException | null = socket.errored;
    if (socket.readableEnded || RESET_CODES.has(error?.code)) registrants.onClientClose(socket);
  };
  if (socket.destroyed) report();
  else socket.once('close', report);
}
