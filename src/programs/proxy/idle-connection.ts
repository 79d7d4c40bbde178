// Keeps an idle TCP connection or tunnel from delaying the drain of a service's last instance. Its
// client has no other instance to move to, so waiting would only lengthen the restart.
import type { Socket } from 'node:net';
import type { Picked, ServiceCaller } from '../../client/index.ts';
import type { Message } from './http/parser.ts';

/** A connection is idle once the instance has sent the last bytes, this long ago. */
const QUIET_MS = 500;

export interface TrackedConnection {
  readonly client: Socket;
  readonly instance: Socket;
  readonly picked: Picked;
  /** The client has already sent bytes to which the instance has not responded. */
  readonly hasInput: boolean;
  /** True while the protocol, if it is known, has a request in flight. */
  readonly isBusy?: () => boolean;
}

/** Runs until the connection to the instance closes, and then disposes of `picked`. */
export function holdDrainWhileInUse(
  { picker }: ServiceCaller,
  { client, instance, picked, hasInput, isBusy }: TrackedConnection,
): void {
  let isAwaitingResponse = hasInput;
  let lastDataMs = performance.now();
  let isIdle = false;
  let timer: NodeJS.Timeout | undefined;
  const check = (): void => {
    clearTimeout(timer);
    if (isIdle || picker.size > 0) return;
    const isInUse = isAwaitingResponse || client.writableLength > 0 || isBusy?.() === true;
    const remainingMs = isInUse ? QUIET_MS : lastDataMs + QUIET_MS - performance.now();
    isIdle = remainingMs <= 0;
    if (isIdle) picked.setIdle(true);
    else timer = setTimeout(check, remainingMs);
  };
  const onActivity = (isFromClient: boolean): void => {
    isAwaitingResponse = isFromClient;
    lastDataMs = performance.now();
    if (!isIdle) return;
    isIdle = false;
    picked.setIdle(false);
    check();
  };
  const onClientData = (): void => onActivity(true);
  // The instance is not read while a slow client catches up, so that time is not quiet.
  const onClientDrain = (): void => onActivity(isAwaitingResponse);
  const unsubscribe = picker.subscribe(check);
  client.on('data', onClientData).on('drain', onClientDrain);
  instance.on('data', () => onActivity(false));
  instance.once('close', () => {
    clearTimeout(timer);
    unsubscribe();
    client.off('data', onClientData).off('drain', onClientDrain);
    picked[Symbol.dispose]();
  });
  check();
}

/** Server-sent events that `EventSource` requests. They never end, and the client reconnects. */
export const isSubscription = (request: Message, { framing, fields }: Message): boolean =>
  typeof framing !== 'number' &&
  request.method === 'GET' &&
  /^text\/event-stream/i.test(fields.get('content-type') ?? '');
