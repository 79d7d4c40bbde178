// Connects to an instance. Nothing has been sent yet, so an instance that refuses the connection
// or does not accept it in time is skipped without the client noticing.
import type { Socket } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { ServiceCaller, Picked } from '../../client/index.ts';
import { type EngineDns, systemEngineDns } from '../../shared/net/sockets/engine-dns.ts';
import { errorCode, toError } from '../../shared/lib/errors.ts';
import { ADDRESS_OWNER_KEY, parseAddressOwner } from '../../shared/model/health/address-owner.ts';
import type { ListenAddress } from './events.ts';
import type { Hold } from './hold.ts';
import { loopError } from './own-addresses.ts';
import { UpstreamSocket } from './upstream-socket.ts';

export interface DialResult {
  readonly socket: Socket;
  /** The load balancer's handle for the instance. Dispose of it when the connection closes. */
  readonly picked: Picked;
}

/**
 * How many further instances to try after the first fails to connect. It bounds the attempts for
 * one client when all instances of a service are down.
 */
export const MAX_OTHER_INSTANCES = 7;
/** TCP keepalive detects vanished hosts: ten probes, one a second, after a minute of silence. */
export const KEEP_ALIVE = { keepAlive: true, keepAliveInitialDelay: 60_000 } as const;
/** Resource errors of this process or host, which say nothing about the instance. */
const LOCAL_ERRORS = new Set(['EMFILE', 'ENFILE', 'EADDRNOTAVAIL', 'ENOBUFS', 'ENOMEM']);
const engineDns = systemEngineDns();

/**
 * `key` is the affinity key. `startHold` is called if the connection has to wait for a successor.
 * Rejects with a NoInstanceError if the service has no usable instance, and with the last
 * connection error if every attempt fails.
 */
export async function dial(
  balancer: ServiceCaller,
  connectMs: number,
  key: string | undefined,
  startHold: () => Hold,
): Promise<DialResult> {
  let attempts = balancer.tries(MAX_OTHER_INSTANCES, key);
  let first = balancer.picker.pick(undefined, key);
  if (first === undefined && !balancer.hasList) {
    // This is no hold, which a client's half-close would cancel.
    await balancer.awaitList();
    first = balancer.picker.pick(undefined, key);
  }
  first ??= balancer.isWaiting ? await startHold().pick(key, false) : balancer.pick(key);
  let picked = attempts.recordAttempt(first);
  for (;;) {
    const options = { allowHalfOpen: true, noDelay: true, ...KEEP_ALIVE };
    const socket = new UpstreamSocket(options);
    const failure = await connectTo(socket, picked, connectMs);
    if (failure === undefined) {
      picked.accepted();
      return { socket, picked };
    }
    reportConnectError(picked, failure);
    // `false`: nothing was sent, so this retry does not use the retry budget.
    const next = attempts.another(false);
    if (next !== undefined) picked = next;
    else if (balancer.isWaiting) {
      // A successor may have the id and address of an instance that was tried.
      attempts = balancer.tries(MAX_OTHER_INSTANCES, key);
      picked = attempts.recordAttempt(await startHold().pick(key, true));
    } else throw failure;
  }
}

/**
 * Reports a failed connection attempt to the load balancer. A local error is not counted against
 * the instance.
 */
export function reportConnectError(picked: Picked, error: Error): void {
  if (LOCAL_ERRORS.has(errorCode(error))) picked.cancel();
  else picked.fail(error);
  picked[Symbol.dispose]();
}

/** Resolves with undefined once connected, or with the error that destroyed the socket. */
export async function connectTo(
  socket: Socket,
  picked: Picked,
  timeoutMs: number,
  lookUp = engineDns,
): Promise<Error | undefined> {
  const failure =
    (await connect(socket, picked, timeoutMs)) ?? (await confirm(socket, picked, lookUp));
  if (failure === undefined) picked.connected();
  else socket.destroy();
  return failure;
}

/** The list may be outdated, or a container's address may have moved while the SYN was repeated. */
async function confirm(
  socket: Socket,
  { instance, host }: Picked,
  lookUp: EngineDns | undefined,
): Promise<Error | undefined> {
  const owner = parseAddressOwner(instance.metadata[ADDRESS_OWNER_KEY]);
  if (owner === undefined || lookUp === undefined) return undefined;
  if ((await lookUp(owner, host)) === 'reassigned') {
    const error = new Error(`${host} now belongs to another container than ${owner}`);
    return Object.assign(error, { code: 'EHOSTUNREACH' });
  }
  // A server that has begun to stop during the lookup closes the connection as idle.
  await nextTurn();
  if (socket.bytesRead > 0 || socket.readable) return socket.errored ?? undefined;
  const error = new Error(`${owner} closed the connection before anything was sent`);
  return Object.assign(error, { code: 'ECONNREFUSED' });
}

function connect(
  socket: Socket,
  { host, port }: ListenAddress,
  timeoutMs: number,
): Promise<Error | undefined> {
  return new Promise((resolve) => {
    // After a pause of this process, timers fire before pending 'connect' events. So check the
    // socket only after the event loop has polled for I/O.
    const timer = setTimeout(() => {
      setImmediate(() => {
        if (!socket.connecting) return;
        const error = new Error(`${host}:${port} did not accept a connection in ${timeoutMs} ms`);
        socket.destroy(Object.assign(error, { code: 'ETIMEDOUT' }));
      });
    }, timeoutMs);
    const settle = (error?: Error): void => {
      clearTimeout(timer);
      resolve(error);
    };
    socket.on('error', settle).once('connect', settle);
    try {
      const loop = loopError({ host, port });
      if (loop === undefined) socket.connect({ host, port });
      else socket.destroy(loop);
    } catch (error) {
      socket.destroy(toError(error));
    }
  });
}
