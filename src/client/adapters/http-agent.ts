// An http.Agent that resolves service names to instances, for axios, got and other users of
// node:http. Connections are pooled per instance, by host and port.
import { errorMonitor } from 'node:events';
import { Agent, type AgentOptions, ClientRequest, type IncomingMessage } from 'node:http';
import { isIP, type Socket } from 'node:net';
import { restartTimeoutOf } from '../../shared/model/lifecycle/restart-timeout.ts';
import type { Picked } from '../balancer/picked.ts';
import type { ServiceCaller } from './caller.ts';
import { afterConnectLimit } from './connect-limit.ts';
import { isTimeout } from './is-timeout.ts';
import { IDLE_TIMEOUT_MS } from './idle-timeout.ts';

interface Target {
  host?: string | null;
  timeout?: number;
  port?: number | string | null;
}

type AddRequest = (this: Agent, request: ClientRequest, target: Target) => void;

/**
 * The method by which node:http passes a request to its agent. Undocumented, but unchanged since
 * Node 0.11.
 */
const addRequest = Reflect.get(Agent.prototype, 'addRequest') as AddRequest;

type OnSocket = (this: ClientRequest, socket: Socket | undefined, error: unknown) => void;

const destroy = Reflect.get(ClientRequest.prototype, 'destroy');
const onSocket = Reflect.get(ClientRequest.prototype, 'onSocket') as OnSocket;

const DEFAULT_PORT = 80;
const MIN_FAILURE_STATUS = 500;

/** The options of `http.Agent`, and those that it passes to `net.connect`. */
export const AGENT_OPTIONS: Readonly<Record<string, true>> = Object.fromEntries(
  `keepAlive keepAliveMsecs agentKeepAliveTimeoutBuffer maxSockets maxTotalSockets maxFreeSockets
  scheduling timeout proxyEnv defaultPort autoSelectFamily autoSelectFamilyAttemptTimeout blockList
  family hints keepAliveInitialDelay localAddress localPort lookup noDelay`
    .split(/\s+/)
    .map((name) => [name, true]),
);

export interface ServiceAgentOptions extends AgentOptions {
  /** The load balancer of the service with this name; undefined for an ordinary host. */
  readonly callerFor: (host: string) => ServiceCaller | undefined;
}

/** An `http.Agent` that load-balances requests by service name. See `Rollcall.httpAgent`. */
export class ServiceAgent extends Agent {
  readonly #callerFor: ServiceAgentOptions['callerFor'];
  /** The `timeout` option, which Node applies to idle connections too. */
  readonly #timeoutMs: number | undefined;

  constructor({ callerFor, ...options }: ServiceAgentOptions) {
    super({ keepAlive: true, ...options });
    this.#callerFor = callerFor;
    this.#timeoutMs = options.timeout;
  }

  override keepSocketAlive(socket: Socket): boolean {
    // The base method returns whether to keep the socket, although its type declares no result.
    const isKept: unknown = super.keepSocketAlive(socket);
    if (this.#timeoutMs === undefined) socket.setTimeout(IDLE_TIMEOUT_MS);
    return isKept !== false;
  }

  override reuseSocket(socket: Socket, request: ClientRequest): void {
    super.reuseSocket(socket, request);
    if (this.#timeoutMs === undefined) socket.setTimeout(0);
  }

  addRequest(request: ClientRequest, target: Target): void {
    const caller = this.#callerFor(target.host ?? '');
    if (caller === undefined) return addRequest.call(this, request, target);
    const stop = new AbortController();
    // A request emits no event when it is destroyed before it has a socket.
    request.destroy = (error) => {
      destroy.call(request, error);
      if (request.socket === null) stop.abort();
      return request;
    };
    this.#route(request, target, caller, stop.signal).catch((error: unknown) =>
      failRequest(request, error),
    );
  }

  async #route(
    request: ClientRequest,
    target: Target,
    caller: ServiceCaller,
    destroyed: AbortSignal,
  ): Promise<void> {
    // Wait a microtask: the affinity header may be set just after `http.request` has returned.
    if (caller.hasAffinity) await Promise.resolve();
    const key = caller.keyOf((name) => [request.getHeader(name) ?? []].flat().join('; '));
    // The time limits include the wait for a successor, but not that for the first list.
    const first = caller.isWaiting ? undefined : await caller.first(destroyed, key);
    const ownMs = target.timeout ?? this.#timeoutMs;
    const hasOwnTimeout = ownMs !== undefined || request.listenerCount('timeout') > 0;
    if (!hasOwnTimeout && caller.timeoutMs > 0) limitDuration(request, caller.timeoutMs);
    const deadlineMs = performance.now() + ((hasOwnTimeout ? ownMs : caller.timeoutMs) || Infinity);
    const attempts = caller.tries(undefined, key);
    const hold = (pick: Promise<Picked>): void => {
      // Without a socket, node:http does not apply the request's `timeout` option.
      const timer = ownMs ? setTimeout(() => request.emit('timeout'), ownMs) : undefined;
      pick
        .finally(() => clearTimeout(timer))
        .then((picked) => connect(attempts.recordAttempt(picked)))
        .catch((error: unknown) => failRequest(request, error));
    };
    const connect = (picked: Picked): void => {
      if (request.destroyed) {
        picked.cancel();
        return failRequest(request);
      }
      if (![DEFAULT_PORT, picked.port].includes(Number(target.port))) {
        picked.cancel();
        const remedy = 'omit it, or select a named port with the option port';
        const problem = `${target.host}:${target.port} is not the port of the instance: ${remedy}`;
        return failRequest(request, new TypeError(problem));
      }
      const mayWait = caller.isWaiting || restartTimeoutOf(picked.instance.metadata) > 0;
      // A request can take only one socket, so it gets a new one once no retry can follow.
      request.onSocket = (socket: Socket | undefined, error?: unknown) => {
        const use = (failure?: unknown): void => {
          trackOutcome(request, picked);
          if (socket?.destroyed && request.destroyed) return failRequest(request);
          if (socket?.connecting) emitLookup(request, picked);
          reportConnection(socket, picked);
          onSocket.call(request, socket, failure);
        };
        if (!socket?.connecting || request.destroyed || !(mayWait || attempts.hasAlternative))
          return use(error);
        awaitConnection(socket, deadlineMs - performance.now(), destroyed, (failure) => {
          // The request or the agent was destroyed.
          if (socket.destroyed && failure === undefined) request.destroy();
          // A refusal may start a wait.
          if (failure !== undefined && !request.destroyed) picked.fail(failure);
          const isFailed = failure !== undefined || (socket.connecting && attempts.hasAlternative);
          const next = isFailed && !request.destroyed ? attempts.another(false) : undefined;
          const isHeld = next === undefined && failure !== undefined && caller.isWaiting;
          if (next === undefined && !isHeld) return use(failure);
          socket.on('error', () => undefined).destroy();
          picked.fail(failure);
          picked[Symbol.dispose]();
          if (next === undefined) hold(caller.successor(destroyed, key));
          else connect(next);
        });
      };
      // The Host header is already set to the service name.
      addRequest.call(this, request, { ...target, host: picked.host, port: picked.port });
    };
    if (first === undefined) hold(caller.first(destroyed, key));
    else connect(attempts.recordAttempt(first));
  }
}

/** Calls back once: when the socket connects or fails, or at the connect limit. `signal` closes it. */
function awaitConnection(
  socket: Socket,
  remainingMs: number,
  signal: AbortSignal,
  callback: (error?: Error) => void,
): void {
  const settle = (error?: Error): void => {
    cancelLimit();
    socket.off('connect', settle).off('error', settle).off('close', onClose);
    signal.removeEventListener('abort', onAbort);
    callback(error);
  };
  const onAbort = (): void => void socket.destroy();
  const onClose = (): void => settle();
  const cancelLimit = afterConnectLimit(remainingMs, settle);
  socket.on('connect', settle).on('error', settle).on('close', onClose);
  signal.addEventListener('abort', onAbort);
}

function reportConnection(socket: Socket | undefined, picked: Picked): void {
  if (socket?.connecting) socket.once('connect', () => picked.connected());
  else if (socket?.destroyed === false) picked.connected();
}

/** For a host name, got starts its connect timeout only after this event. */
function emitLookup(request: ClientRequest, { host }: Picked): void {
  const family = isIP(host);
  if (family === 0) return;
  request.once('socket', (socket) =>
    process.nextTick(() => socket.emit('lookup', null, host, family, request.host)),
  );
}

function limitDuration(request: ClientRequest, timeoutMs: number): void {
  const timer = setTimeout(() => {
    const error = new Error(`the call exceeded its timeout of ${timeoutMs} ms`);
    request.destroy(Object.assign(error, { name: 'TimeoutError', code: 'ETIMEDOUT' }));
  }, timeoutMs).unref();
  request.once('close', () => clearTimeout(timer));
}

/** Fails a request that has no socket, with the events that node:http would emit. */
const failRequest = (request: ClientRequest, error?: unknown): void =>
  onSocket.call(request, undefined, request.destroyed ? undefined : error);

/** Reports the request's outcome to the load balancer. */
function trackOutcome(request: ClientRequest, picked: Picked): void {
  let received: IncomingMessage | undefined;
  request.prependOnceListener('response', (response: IncomingMessage) => {
    received = response;
    if ((response.statusCode ?? 0) >= MIN_FAILURE_STATUS) picked.fail();
    else picked.answered();
    // node:http discards a response that has no listener, but it counts this observer as one. So
    // discard the response here if the application has no listener.
    if (request.listenerCount('response') === 0) response.resume();
  });
  request.prependOnceListener('timeout', () => picked.fail());
  // Observes the error without handling it.
  request.once(errorMonitor, (error) => {
    if (request.destroyed && !isTimeout(error)) picked.interrupt();
    else picked.fail(error);
  });
  request.prependOnceListener('close', () => {
    if (received !== undefined && isTruncated(received)) picked.fail();
    const { socket } = request;
    // After an upgrade or CONNECT, the request is closed but its connection carries on.
    const isTunnel = received === undefined && socket?.destroyed === false;
    if (!isTunnel) return picked[Symbol.dispose]();
    picked.answered();
    socket.once('close', () => picked[Symbol.dispose]());
  });
}

/**
 * True if the instance closed the connection mid-response. Inspects the socket, because the error
 * is the same when the application closes the connection.
 */
const isTruncated = ({ complete, socket }: IncomingMessage): boolean =>
  !complete &&
  (socket.readableEnded || (socket.errored instanceof Error && 'syscall' in socket.errored));
