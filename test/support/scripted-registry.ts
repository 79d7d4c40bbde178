// A gRPC server on loopback that implements the public API with scripted responses, for client
// tests.
import {
  type handleBidiStreamingCall,
  type handleUnaryCall,
  Metadata,
  Server,
  type ServiceError,
  status,
  type UntypedServiceImplementation,
} from '@grpc/grpc-js';
import { clientConstructors } from '../../src/shared/schema/clients.ts';
import { encodeStatusDetails, STATUS_DETAILS_KEY } from '../../src/shared/schema/status-details.ts';
import { bindGrpc } from './bind-grpc.ts';
import { freeAddress } from './free-ports.ts';

export interface ScriptedError {
  readonly code: status;
  readonly details: string;
  readonly field?: string;
}

export type Reply =
  { readonly kind: 'ok'; readonly message: object } | ({ readonly kind: 'error' } & ScriptedError);

/** What a stream sends, and how it ends; without an end it stays open and silent. */
export type WatchScript = (call: RecordedCall) => {
  readonly messages: readonly object[];
  readonly end?: ScriptedError;
};

export interface RecordedCall {
  readonly method: string;
  readonly request: Readonly<Record<string, unknown>>;
}

const METHODS = [
  'Register',
  'RegisterBatch',
  'Deregister',
  'Heartbeat',
  'SetStatus',
  'GetInstance',
  'ListInstances',
  'ListServices',
  'Explain',
  'History',
] as const;

const CLUSTER_METHODS = [
  'Status',
  'AddMember',
  'PromoteMember',
  'RemoveMember',
  'TransferLeadership',
  'Diagnostics',
] as const;

const ACCESS_METHODS = ['Bootstrap', 'ListGrants', 'RevokeGrant'] as const;

export class ScriptedRegistry {
  /** Every call so far, in the order they arrived. */
  readonly calls: readonly RecordedCall[];
  readonly endpoint: string;
  readonly #server: Server;

  private constructor(server: Server, endpoint: string, calls: readonly RecordedCall[]) {
    this.#server = server;
    this.endpoint = endpoint;
    this.calls = calls;
  }

  /**
   * `respond` is called for each unary call, in the order they arrive; `watch` for the first message
   * of each stream.
   */
  static async start(
    respond: (call: RecordedCall) => Reply,
    watch?: WatchScript,
  ): Promise<ScriptedRegistry> {
    const server = new Server();
    const calls: RecordedCall[] = [];
    const handlersOf = (methods: readonly string[]): UntypedServiceImplementation =>
      Object.fromEntries(methods.map((method) => [method, unaryHandler(method, calls, respond)]));
    const { Registry, Cluster, Access } = clientConstructors();
    server.addService(Registry.service, {
      ...handlersOf(METHODS),
      ...(watch && { Watch: watchHandler(calls, watch) }),
    });
    server.addService(Cluster.service, handlersOf(CLUSTER_METHODS));
    server.addService(Access.service, handlersOf(ACCESS_METHODS));
    const address = await freeAddress();
    const port = await bindGrpc(server, address);
    return new ScriptedRegistry(server, `127.0.0.1:${port}`, calls);
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.#server.forceShutdown();
    return Promise.resolve();
  }
}

function watchHandler(
  calls: RecordedCall[],
  watch: WatchScript,
): handleBidiStreamingCall<Readonly<Record<string, unknown>>, object> {
  return (call) => {
    call.once('data', (request: Readonly<Record<string, unknown>>) => {
      const one: RecordedCall = { method: 'Watch', request };
      calls.push(one);
      const { messages, end } = watch(one);
      for (const message of messages) call.write(message);
      if (end !== undefined) call.emit('error', asSent(end));
    });
  };
}

/** Adds the details of a node's error, whose text starts with its reason or its invalid field. */
export function asSent({ code, details, field }: ScriptedError): ServiceError {
  const [, lead] = /^([a-z_][\w.[\]]*): /.exec(details) ?? [];
  const metadata = new Metadata();
  const isInvalid = code === status.INVALID_ARGUMENT;
  if (lead !== undefined) {
    const reason = isInvalid ? 'invalid_argument' : lead;
    const fields = { field: isInvalid ? lead : field };
    const sent = encodeStatusDetails({ code, message: details, reason, metadata: fields });
    metadata.set(STATUS_DETAILS_KEY, Buffer.from(sent));
  }
  return Object.assign(new Error(details), { code, details, metadata });
}

function unaryHandler(
  method: string,
  calls: RecordedCall[],
  respond: (call: RecordedCall) => Reply,
): handleUnaryCall<Readonly<Record<string, unknown>>, object> {
  return (call, callback) => {
    const one: RecordedCall = { method, request: call.request };
    calls.push(one);
    const reply = respond(one);
    if (reply.kind === 'ok') {
      callback(null, reply.message);
      return;
    }
    callback(asSent(reply));
  };
}

export const noQuorum: Reply = {
  kind: 'error',
  code: status.UNAVAILABLE,
  details: 'no_quorum: no leader',
};
