// The node's gRPC listener: its services, transport limits and graceful shutdown.
import { createServer, type Socket } from 'node:net';
import type { Method } from '../../shared/net/grpc/call.ts';
import { rejectCalls } from '../../shared/net/grpc/reject-calls.ts';
import { GrpcServer } from '../../shared/net/grpc/server.ts';
import type { GrpcServerOptions, GrpcStack, Rejection } from '../../shared/net/grpc/stack.ts';
import { status, statusName } from '../../shared/net/grpc/status.ts';
import { SLICE_MS } from '../../shared/scheduling/time-slicing.ts';
import {
  createListener,
  HANDSHAKE_MS,
  type Listener,
  type ListenerOptions,
} from '../listener/listener.ts';
import { type ServiceName, serviceNames } from '../../shared/schema/service-names.ts';
import { ACCESS_CONTROL_OFF, TLS_REQUIRED } from '../../shared/net/tls/rejection.ts';
import { createTlsServer } from '../../shared/net/tls/secure-server.ts';
import { OpenStreams } from '../handlers/open-streams.ts';
import { wrongPortResponse } from '../listener/raw-response.ts';
import { priorityOf } from '../listener/request-queue.ts';
import { withAuth } from './authenticate.ts';
import { backupMethod } from './backup-service.ts';
import type { HandlerContext } from './call.ts';
import { CallAdmission } from './call-admission.ts';
import { ConnectionWatches } from './connection-watches.ts';
import { HealthService } from './health-service.ts';
import { heartbeatHandlers } from './heartbeat-service.ts';
import { listHandlers } from './list-service.ts';
import { Redirects } from './redirects.ts';
import { reflectionMethods } from './reflection-methods.ts';
import { tableMethods } from './table-methods.ts';
import { watchMethod, type WatchServices } from './watch-service.ts';

export interface GrpcListenerOptions extends HandlerContext, ListenerOptions {
  /** The result of `loadGrpcStack`. Default: the built-in one. */
  readonly stack?: GrpcStack;
  readonly extraMethods?: ExtraMethods;
}

/** Creates the methods of an integration, by path. They must authenticate their own clients. */
export type ExtraMethods = (
  services: WatchServices,
  redirects: Redirects,
) => Readonly<Record<string, Method>>;

export type GrpcStackName = 'builtin' | 'grpc-js';

const builtinStack: GrpcStack = {
  serve: (options) => new GrpcServer(options),
  reject: rejectCalls,
};

/** Imports grpc-js only if it is chosen: loading it costs memory and start-up time. */
export async function loadGrpcStack(name: GrpcStackName): Promise<GrpcStack> {
  if (name === 'grpc-js')
    return (await import('../../shared/net/grpc/grpc-js-server.ts')).grpcJsStack;
  return builtinStack;
}

/** Keepalive interval. Half-open connections and their watches are closed within four intervals. */
const KEEPALIVE_MS = 10_000;
/**
 * A keepalive ping may be queued behind response data. A client that reads at least this fast is
 * not considered dead while the ping waits.
 */
const MIN_READ_BYTES_PER_SECOND = 32 * 1024;
/** Idle timeout. The client reconnects for its next call. */
const IDLE_MS = 30 * 60_000;
/**
 * Transport limits are this multiple of the API limits, so that the API layer rejects or splits
 * oversized messages first.
 */
const MESSAGE_LIMIT_FACTOR = 2;
/** Minimum grace period, to flush the last bytes after all streams have ended. */
const MIN_GRACE_MS = 50;
const HEADER_BYTES = 65_536;
const WINDOW_BYTES = 1 << 20;
/**
 * Bounds the memory for partial requests, since one connection may open 1000 calls. With default
 * limits, it fits 32 requests of maximum size.
 */
const MAX_UNREAD_BYTES = 256 << 20;
/**
 * Flood protection token bucket. It is large so that a client that cancels many calls does not lose
 * the connection and the watches on it.
 */
const FLOOD_LIMITS = { burst: 100_000, perSecond: 10_000 } as const;

/** At shutdown, the listener reports NOT_SERVING and ends every stream with `shutting_down`. */
export function createGrpcServer(options: GrpcListenerOptions): Listener {
  const { stack = builtinStack } = options;
  const streams = new OpenStreams();
  const health = new HealthService(options, streams);
  const redirects = new Redirects(options.node, options.clock);
  const serverOptions = serverOptionsOf(options, allMethods(options, streams, health, redirects));
  const server = stack.serve(serverOptions);
  const accept = (socket: Socket): void => {
    if (redirects.take(socket.remoteAddress ?? '')) socket.destroy();
    else server.accept(socket);
  };
  return createListener(options, {
    createServer: () => createServer(accept),
    createTlsServer: (files, needsCertificate) =>
      createTlsServer(files, HANDSHAKE_MS, accept, needsCertificate),
    anonymousHandler: () =>
      stack.reject(rejectionWith(status.UNAVAILABLE, ACCESS_CONTROL_OFF), serverOptions),
    plaintextHandler: (allowed) =>
      allowed
        ? accept
        : stack.reject(rejectionWith(status.FAILED_PRECONDITION, TLS_REQUIRED), serverOptions),
    drain() {
      health.stop();
      streams.endAll();
      server.shutdown();
    },
    abort: () => server.destroyAll(),
    minGraceMs: MIN_GRACE_MS,
  });
}

const serverOptionsOf = (
  { node, clock, limits }: HandlerContext,
  methods: ReadonlyMap<string, Method>,
): GrpcServerOptions => ({
  methods,
  clock,
  slicer: node.slicer,
  limits: {
    messageIn: MESSAGE_LIMIT_FACTOR * limits.messageInBytes,
    // A last resort: responses are split at messageOutBytes, but a single item may be larger.
    messageOut: MESSAGE_LIMIT_FACTOR * limits.messageOutBytes,
    bufferedBytes: MAX_UNREAD_BYTES,
    streams: limits.streamsPerConnection,
    headerBytes: HEADER_BYTES,
    windowBytes: WINDOW_BYTES,
    floodLimits: FLOOD_LIMITS,
    sliceMs: SLICE_MS,
  },
  idleMs: IDLE_MS,
  checkMs: KEEPALIVE_MS,
  minReadBytesPerSecond: MIN_READ_BYTES_PER_SECOND,
  http1Response: wrongPortResponse(),
});

function allMethods(
  context: GrpcListenerOptions,
  streams: OpenStreams,
  health: HealthService,
  redirects: Redirects,
): ReadonlyMap<string, Method> {
  const connections = new ConnectionWatches(context.limits.watchesPerConnection);
  const admission = new CallAdmission(context);
  const watchServices = { context, connections, streams, admission };
  const methodsOf = (service: ServiceName, byName: Readonly<Record<string, Method>>) =>
    Object.entries(byName).map(([name, method]) => {
      const path = `/${service}/${name}`;
      const admitted = admission.wrap(method, priorityOf(service, name));
      return [path, withAuth(context, path, admitted)] as const;
    });
  const methods: readonly (readonly [string, Method])[] = [
    ...reflectionMethods(),
    ...Object.entries(context.extraMethods?.(watchServices, redirects) ?? {}),
    ...methodsOf(serviceNames.registry, {
      ...tableMethods(context, serviceNames.registry),
      ...heartbeatHandlers(context, streams),
      ...listHandlers(context),
      Watch: watchMethod(watchServices),
    }),
    ...methodsOf(serviceNames.cluster, {
      ...tableMethods(context, serviceNames.cluster),
      SaveSnapshot: backupMethod(context, streams),
    }),
    ...methodsOf(serviceNames.access, tableMethods(context, serviceNames.access)),
    ...methodsOf(serviceNames.definitions, tableMethods(context, serviceNames.definitions)),
    ...methodsOf(serviceNames.health, health.handlers()),
  ];
  return new Map(methods.map(([path, method]) => [path, withMetrics(context, path, method)]));
}

function withMetrics({ requests }: HandlerContext, path: string, method: Method): Method {
  const record = requests?.recorder('grpc', path.slice(1));
  return { ...method, onEnd: (code, durationMs) => record?.(statusName(code), durationMs) };
}

/** The response to plaintext clients on a TLS port. */
const rejectionWith = (code: Rejection['failure']['code'], details: string): Rejection => ({
  failure: { code, details },
  http1Response: wrongPortResponse(),
  timeoutMs: HANDSHAKE_MS,
});
