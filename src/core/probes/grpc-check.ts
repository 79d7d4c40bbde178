// A gRPC check: grpc.health.v1.Health/Check on its own HTTP/2 connection. The check passes if the
// response is SERVING and the gRPC status is OK.
import { type ClientHttp2Stream, connect, constants } from 'node:http2';
import { formatAddress } from '../../shared/net/address/address.ts';
import { frameMessage, MESSAGE_PREFIX_BYTES } from '../../shared/net/grpc/message-reader.ts';
import { status as grpcStatus } from '../../shared/net/grpc/status.ts';
import type { GrpcTarget } from '../registry/index.ts';
import type { Connector, Destination } from './connection.ts';
import { type Exchange, HTTP2_LIMITS, type ResultSink } from './exchange.ts';

/** grpc.health.v1.HealthCheckResponse.ServingStatus */
const SERVING_STATUS = ['UNKNOWN', 'SERVING', 'NOT_SERVING', 'SERVICE_UNKNOWN'];
/** gRPC status names, indexed by code. */
const CODES = Object.keys(grpcStatus);
/** A HealthCheckResponse is two bytes long. A much longer response is cancelled. */
const MAX_RESPONSE_BYTES = 64;
const NO_MESSAGE = 'no HealthCheckResponse';

export function grpcExchange(
  connector: Connector,
  destination: Destination,
  target: GrpcTarget,
  userAgent: string,
): Exchange {
  const tls = { ...target, defaultName: destination.host, protocol: 'h2' } as const;
  const connection = connector.open(destination, tls);
  const { socket } = connection;
  let call: ClientHttp2Stream | undefined;
  const send = (sink: ResultSink): void => {
    const authority = formatAddress(destination);
    const origin = `${target.tls ? 'https' : 'http'}://${authority}`;
    const session = connect(origin, { ...HTTP2_LIMITS, createConnection: () => socket });
    session.on('error', sink.failed);
    call = session.request({
      ':method': 'POST',
      // Node's default lacks the brackets of an IPv6 address.
      ':authority': authority,
      ':path': '/grpc.health.v1.Health/Check',
      'content-type': 'application/grpc',
      te: 'trailers',
      'user-agent': userAgent,
      // No grpc-timeout: the instance might return DEADLINE_EXCEEDED before this node's timeout.
    });
    // Sends GOAWAY and a FIN, and reads until the peer closes.
    call.once('close', () => connection.close(() => session.close()));
    readResponse(call, sink);
    call.end(healthCheckRequest(target.service));
  };
  return {
    socket,
    start: (sink) => connection.whenEstablished(() => send(sink), sink.failed),
    finish(remainingMs) {
      if (call === undefined) connection.finish(0);
      else connection.finish(remainingMs, () => call?.close(constants.NGHTTP2_CANCEL));
    },
  };
}

/** The result is known only at the end: an error status overrides the message before it. */
function readResponse(call: ClientHttp2Stream, sink: ResultSink): void {
  let code: unknown;
  let received = Buffer.alloc(0);
  call.on('error', sink.failed);
  call.on('response', (headers) => {
    const status = headers[':status'];
    if (status !== 200) sink.responded(false, `HTTP status ${status}, no gRPC answer`);
    code = headers['grpc-status'];
  });
  call.on('trailers', (trailers) => {
    code = trailers['grpc-status'] ?? code;
  });
  call.on('data', (part: Buffer) => {
    if (received.length + part.length <= MESSAGE_PREFIX_BYTES + MAX_RESPONSE_BYTES) {
      received = Buffer.concat([received, part]);
      return;
    }
    sink.responded(false, NO_MESSAGE);
    call.close(constants.NGHTTP2_CANCEL);
  });
  const conclude = (): void => {
    const output = outputOf(code, servingStatus(received));
    sink.responded(output === 'SERVING', output);
  };
  call.on('end', conclude);
  call.on('close', conclude);
}

/** `code`: the grpc-status, if any. `message`: the serving status in the response, if any. */
function outputOf(code: unknown, message: string | undefined): string {
  if (code === undefined) {
    return message === 'SERVING' ? 'SERVING, but no gRPC status' : (message ?? 'no gRPC answer');
  }
  const name = typeof code === 'string' && /^\d+$/.test(code) ? CODES[Number(code)] : undefined;
  return name === 'OK' ? (message ?? NO_MESSAGE) : (name ?? 'invalid gRPC status');
}

/** A HealthCheckRequest: field 1 is the service. */
function healthCheckRequest(service: string): Buffer {
  const name = Buffer.from(service);
  return frameMessage(name.length === 0 ? name : Buffer.concat([lengthPrefix(name.length), name]));
}

/**
 * The tag of field 1, then the length as a varint. Encoded by hand, so that the probe thread need
 * not load protobufjs.
 */
function lengthPrefix(length: number): Buffer {
  const bytes = [0x0a];
  for (let rest = length; ; rest >>>= 7) {
    if (rest < 0x80) return Buffer.from([...bytes, rest]);
    bytes.push((rest & 0x7f) | 0x80);
  }
}

/** Decodes the serving status. Returns undefined if the message is incomplete. */
function servingStatus(received: Buffer): string | undefined {
  if (received.length < MESSAGE_PREFIX_BYTES) return undefined;
  const length = received.readUInt32BE(1);
  if (received[0] !== 0 || length > MAX_RESPONSE_BYTES) return NO_MESSAGE;
  if (received.length < MESSAGE_PREFIX_BYTES + length) return undefined;
  // An absent field has the default value, UNKNOWN.
  const [tag, value = 0] = received.subarray(MESSAGE_PREFIX_BYTES, MESSAGE_PREFIX_BYTES + length);
  return SERVING_STATUS[tag === 0x08 ? value : 0] ?? 'UNKNOWN';
}
