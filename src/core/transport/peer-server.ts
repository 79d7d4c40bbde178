// The server for inbound peer streams. It admits peers and receives their frames. It sends only its
// handshake message (the hello). A peer's link consists of an urgent stream and a bulk
// stream, which ends when the urgent stream does. Each connection carries one stream and closes
// when that stream ends.
import { createServer, type Server, type Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { messageOf } from '../../shared/lib/errors.ts';
import type { Call } from '../../shared/net/grpc/call.ts';
import { rejectCalls } from '../../shared/net/grpc/reject-calls.ts';
import { GrpcServer } from '../../shared/net/grpc/server.ts';
import { type Status, status } from '../../shared/net/grpc/status.ts';
import type { NodeId } from '../../shared/lib/ids.ts';
import { type AcceptorRules, createAcceptor, type NodeTls } from '../../shared/net/tls/acceptor.ts';
import { subjectProblem } from '../../shared/net/tls/subject.ts';
import { TLS_REQUIRED } from '../../shared/net/tls/rejection.ts';
import { createTlsServer } from '../../shared/net/tls/secure-server.ts';
import { type HostListener, listenAtHost } from './host-listener.ts';
import { checkTarget, type TransportContext } from './peer-link.ts';
import {
  EXCHANGE_PATH,
  type BulkHello,
  decodeMessage,
  encodeHello,
  encodeRejection,
  type Payload,
  WireError,
} from './wire.ts';
import { Slicer } from '../../shared/scheduling/time-slicing.ts';

type HelloPayload = Extract<Payload, { readonly kind: 'hello' }>;

interface Connection {
  readonly socket: Socket;
  /** Cancels the hello timeout. */
  readonly cancelDeadline: () => void;
  /**
   * Suppresses the warning about a missing hello: the connection sent a message, or was rejected or
   * closed for a reason already logged.
   */
  skipWarning: boolean;
}

/** The streams of one link. */
interface Inbound {
  /** The urgent stream. */
  readonly call: Call;
  /** The link number from the hello. */
  readonly link: number | undefined;
  bulk: Call | undefined;
}

/** Extra bytes allowed for framing, on top of maxMessageBytes. */
const MESSAGE_SLACK_BYTES = 64 * 1024;
const MAX_HEADER_BYTES = 16_384;
/** Token bucket for flood protection. Pings are the only overhead frames that a peer sends. */
const FLOOD_LIMITS = { burst: 1000, perSecond: 100 } as const;

export interface PeerServerEvents {
  /** A hello of this peer was accepted. */
  onAdmitted(peer: NodeId): void;
  /** Frames of this peer have arrived. */
  onReceived(peer: NodeId): void;
}

export class PeerServer {
  readonly #context: TransportContext;
  readonly #events: PeerServerEvents;
  readonly #grpc: GrpcServer;
  /** The TLS server, which is handed its connections and does not listen. Undefined: plaintext. */
  readonly #tlsServer: Server | undefined;
  #listener: HostListener | undefined;
  /** Keyed by remote address and port, in order of arrival. */
  readonly #connections = new Map<string, Connection>();
  /** Keys of the connections that have no accepted hello yet, oldest first. */
  readonly #awaitingHello = new Set<string>();
  /** The current link of each peer. */
  readonly #inbound = new Map<NodeId, Inbound>();
  #stopped = false;

  constructor(context: TransportContext, events: PeerServerEvents) {
    this.#context = context;
    this.#events = events;
    const { clock, limits, tls } = context;
    // A separate slicer, so that Raft messages never wait behind the deferred work of clients.
    const slicer = new Slicer(clock);
    this.#grpc = new GrpcServer({
      methods: new Map([
        [EXCHANGE_PATH, { requests: 'many', begin: (call: Call) => this.#onStream(call) }],
      ]),
      clock,
      slicer,
      limits: {
        streams: 1,
        messageIn: limits.maxMessageBytes + MESSAGE_SLACK_BYTES,
        messageOut: limits.maxMessageBytes,
        // No limit is needed: there are few peers, with one call each.
        bufferedBytes: Number.POSITIVE_INFINITY,
        headerBytes: MAX_HEADER_BYTES,
        windowBytes: limits.receiveWindowBytes,
        floodLimits: FLOOD_LIMITS,
      },
      idleMs: Number.POSITIVE_INFINITY,
      // Pings may queue behind bulk data. The outbound links detect dead peers with their own,
      // faster pings.
      checkMs: limits.bulkPingIntervalMs,
    });
    if (tls === undefined) return;
    const accept = (socket: Socket): void => this.#grpc.accept(socket);
    this.#tlsServer = createTlsServer(tls.files, limits.helloTimeoutMs, accept);
    createAcceptor(this.#tlsServer, this.#acceptorRules(tls), slicer);
  }

  /** Resolves with the port. Rejects if the address cannot be bound. */
  async listen(host: string, port: number): Promise<number> {
    try {
      this.#listener = await listenAtHost({ host, port }, () =>
        createServer({ noDelay: true }, (socket) => this.#onConnection(socket)),
      );
      return this.#listener.port;
    } catch (cause) {
      throw new Error(`cannot listen for peers on ${host}:${port}: ${messageOf(cause)}`, { cause });
    }
  }

  #acceptorRules({ cluster, optional }: NodeTls): AcceptorRules {
    const { limits, warn } = this.#context;
    const reject = rejectCalls({
      failure: { code: status.FAILED_PRECONDITION, details: TLS_REQUIRED },
      timeoutMs: limits.helloTimeoutMs,
    });
    const onRejected = (from: string, reason: string): void => {
      const connection = this.#connections.get(from);
      if (connection !== undefined) connection.skipWarning = true;
      warn('refused a caller', remoteHost(from), { reason });
    };
    return {
      timeoutMs: limits.helloTimeoutMs,
      verify: (certificate) => subjectProblem(certificate, { cluster, kind: 'node' }),
      onRejected,
      onPlaintext: (socket) => {
        if (optional) {
          this.#grpc.accept(socket);
          return;
        }
        onRejected(`${socket.remoteAddress}:${socket.remotePort}`, 'it does not use TLS');
        reject(socket);
      },
    };
  }

  /** Ends all streams and connections; resolves once the port is free. */
  async stop(): Promise<void> {
    this.#stopped = true;
    const closed = this.#listener?.close();
    for (const peer of this.#inbound.keys())
      this.#drop(peer, status.UNAVAILABLE, 'node is stopping');
    // Closing the server unsubscribes it from certificate reloads.
    this.#tlsServer?.close();
    for (const { socket, cancelDeadline } of this.#connections.values()) {
      cancelDeadline();
      socket.destroy();
    }
    await closed;
  }

  /** Closes the streams of a peer that is no longer a member. */
  closeInbound(peer: NodeId): void {
    this.#drop(peer, status.ABORTED, 'no longer a member');
  }

  /** Ends the link synchronously, so that none of its frames arrive after those of a newer link. */
  #drop(peer: NodeId, code: Status, details: string): void {
    const inbound = this.#inbound.get(peer);
    if (inbound === undefined) return;
    this.#inbound.delete(peer);
    for (const call of [inbound.call, inbound.bulk])
      if (call !== undefined) endCall(call, code, details);
  }

  #onConnection(socket: Socket): void {
    const key = `${socket.remoteAddress}:${socket.remotePort}`;
    const { clock, limits, warn } = this.#context;
    // An error is always followed by close, and a connection reset is not worth logging.
    socket.on('error', () => {});
    const [oldest] = this.#awaitingHello;
    if (this.#awaitingHello.size >= limits.maxPendingHellos && oldest !== undefined) {
      warn('too many connections without a hello', remoteHost(oldest), {
        limit: limits.maxPendingHellos,
      });
      this.#close(oldest);
      this.#awaitingHello.delete(oldest);
    }
    const cancelDeadline = clock.after(limits.helloTimeoutMs, () => {
      warn('hello timed out', remoteHost(key), { limitMs: limits.helloTimeoutMs });
      this.#close(key);
    });
    this.#awaitingHello.add(key);
    const connection: Connection = { socket, cancelDeadline, skipWarning: false };
    this.#connections.set(key, connection);
    socket.once('close', () => {
      cancelDeadline();
      this.#awaitingHello.delete(key);
      // Deferred, because TLS reports its reason for rejecting only after the close.
      clock.defer(() => {
        if (!connection.skipWarning && !this.#stopped) {
          warn('a connection ended without a hello', remoteHost(key), {});
        }
        if (this.#connections.get(key) === connection) this.#connections.delete(key);
      });
    });
    if (this.#tlsServer === undefined) this.#grpc.accept(socket);
    else this.#tlsServer.emit('connection', socket);
  }

  /** Closes a connection. The caller has already logged the reason. */
  #close(key: string): void {
    const connection = this.#connections.get(key);
    if (connection === undefined) return;
    connection.skipWarning = true;
    connection.socket.destroy();
  }

  #onStream(call: Call): void {
    const key = call.connection.peer;
    let from: NodeId | undefined;
    let ended = false;
    const finish = (): void => {
      ended = true;
      call.connection.shutdown();
      if (from !== undefined) this.#onStreamEnd(from, call);
    };
    call.onCancel = finish;
    call.onHalfClosed = () => {
      call.finish();
      finish();
    };
    call.onMessage = (message) => {
      if (ended || this.#stopped) return;
      const connection = this.#connections.get(key);
      if (connection !== undefined) connection.skipWarning = true;
      try {
        if (from === undefined) from = this.#handshake(call, key, message);
        else this.#deliver(from, message);
      } catch (error) {
        if (!(error instanceof WireError)) throw error;
        ended = true;
        const peer = from ?? remoteHost(key);
        this.#context.warn('peer sent an invalid frame', peer, { details: error.message });
        endCall(call, status.INVALID_ARGUMENT, error.message);
        finish();
      }
    };
  }

  /** Cleans up after a stream. When the urgent stream ends, so does the bulk stream. */
  #onStreamEnd(peer: NodeId, call: Call): void {
    const inbound = this.#inbound.get(peer);
    if (inbound?.bulk === call) inbound.bulk = undefined;
    if (inbound?.call !== call) return;
    this.#inbound.delete(peer);
    if (inbound.bulk !== undefined)
      endCall(inbound.bulk, status.ABORTED, 'the urgent stream ended');
  }

  /** Handles the first message of a stream. Returns the peer's node id if it is admitted. */
  #handshake(call: Call, key: string, message: Buffer): NodeId | undefined {
    const { limits } = this.#context;
    if (message.length > limits.maxHelloBytes) {
      throw new WireError(`hello of ${message.length} bytes, limit ${limits.maxHelloBytes}`);
    }
    const [payload, ...more] = decodeMessage(message);
    if (more.length === 0 && payload?.kind === 'hello') return this.#admit(call, key, payload);
    if (more.length === 0 && payload?.kind === 'bulk')
      return this.#admitBulk(call, key, payload.bulk);
    throw new WireError('the first message must be a hello');
  }

  /**
   * Admits a bulk stream only if it belongs to the peer's current link, since a delayed bulk stream
   * may belong to an earlier link.
   */
  #admitBulk(call: Call, key: string, { nodeId, link }: BulkHello): NodeId | undefined {
    if (!this.#verifyPeer(call, key, nodeId)) return undefined;
    const inbound = this.#inbound.get(nodeId);
    if (inbound?.link !== link || inbound.bulk !== undefined) {
      endCall(call, status.FAILED_PRECONDITION, 'the urgent stream has ended');
      return undefined;
    }
    this.#clearPending(key);
    inbound.bulk = call;
    return nodeId;
  }

  #clearPending(key: string): void {
    this.#connections.get(key)?.cancelDeadline();
    this.#awaitingHello.delete(key);
  }

  #admit(call: Call, key: string, { hello, link }: HelloPayload): NodeId | undefined {
    if (!this.#verifyPeer(call, key, hello.nodeId)) return undefined;
    const { handlers, self, warn } = this.#context;
    const rejection = checkTarget(hello, undefined, self) ?? handlers.admit(hello);
    if (rejection !== undefined) {
      warn('rejected a peer', hello.nodeId, { ...rejection, address: remoteHost(key) });
      call.write(encodeRejection(rejection));
      call.finish();
      return undefined;
    }
    this.#clearPending(key);
    const { nodeId } = hello;
    this.#drop(nodeId, status.ABORTED, 'replaced by a newer stream');
    this.#inbound.set(nodeId, { call, link, bulk: undefined });
    call.write(encodeHello({ ...handlers.hello(), target: nodeId }, link));
    this.#events.onAdmitted(nodeId);
    return nodeId;
  }

  /**
   * With TLS, verifies that the client certificate matches the claimed node id. On a mismatch, the
   * stream ends without an explanation.
   */
  #verifyPeer(call: Call, key: string, name: NodeId): boolean {
    const { tls, warn } = this.#context;
    if (tls === undefined) return true;
    const { socket } = call.connection;
    if (!(socket instanceof TLSSocket) && tls.optional) {
      warn('accepted a peer without TLS', name, { address: remoteHost(key) });
      return true;
    }
    const expected = { cluster: tls.cluster, kind: 'node', name } as const;
    const subjectAltName =
      socket instanceof TLSSocket ? socket.getPeerCertificate().subjectaltname : undefined;
    const problem = subjectProblem({ subjectAltName }, expected);
    if (problem === undefined) return true;
    const message = `its certificate ${problem}`;
    warn('rejected a peer', name, { reason: 'certificate', message, address: remoteHost(key) });
    endCall(call, status.UNAUTHENTICATED, '');
    return false;
  }

  #deliver(from: NodeId, message: Buffer): void {
    this.#events.onReceived(from);
    for (const payload of decodeMessage(message)) {
      if (payload.kind !== 'frames') throw new WireError('expected frames after the hello');
      this.#context.handlers.onFrames(from, payload.frames);
    }
  }
}

/** Ends a call and its dedicated connection. */
function endCall(call: Call, code: Status, details: string): void {
  call.fail({ code, details });
  call.connection.shutdown();
}

const remoteHost = (key: string): string => key.slice(0, key.lastIndexOf(':'));
