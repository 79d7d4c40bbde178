// A gRPC check: grpc.health.v1.Health/Check on its own HTTP/2 connection. SERVING passes.
import { type ClientHttp2Stream, connect, constants } from 'node:http2';
import { formatAddress } from '../lib/address.ts';
import type { GrpcTarget } from '../registry/index.ts';
import type { Connector, Destination } from './connection.ts';
import type { Exchange, ResultSink } from './exchange.ts';

/** grpc.health.v1.HealthCheckResponse.ServingStatus */
const SERVING_STATUS = ['UNKNOWN', 'SERVING', 'NOT_SERVING', 'SERVICE_UNKNOWN'];
/** Codes of gRPC, by their number. */
const CODES = (
  'OK CANCELLED UNKNOWN INVALID_ARGUMENT DEADLINE_EXCEEDED NOT_FOUND ALREADY_EXISTS PERMISSION_DENIED RESOURCE_EXHAUSTED ' +
  'FAILED_PRECONDITION ABORTED OUT_OF_RANGE UNIMPLEMENTED INTERNAL UNAVAILABLE DATA_LOSS UNAUTHENTICATED'
).split(' ');
/** One byte that says compressed or not, four for the length. */
const PREFIX_BYTES = 5;
/** A HealthCheckResponse has two bytes. A much longer response is cancelled. */
const MAX_RESPONSE_BYTES = 64;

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
    const authority = `${target.tls ? 'https' : 'http'}://${formatAddress(destination)}`;
    const session = connect(authority, { createConnection: () => socket });
    session.on('error', sink.failed);
    call = session.request({
      ':method': 'POST',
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

function readResponse(call: ClientHttp2Stream, sink: ResultSink): void {
  call.on('error', sink.failed);
  const end = (headers: Readonly<Record<string, unknown>>): void => {
    const code = headers['grpc-status'];
    if (code !== undefined) sink.responded(false, CODES[Number(code)] ?? 'no gRPC answer');
  };
  call.on('response', (headers) => {
    const status = headers[':status'];
    if (status !== 200) sink.responded(false, `HTTP status ${status}, no gRPC answer`);
    else end(headers);
  });
  call.on('trailers', end);
  let received = Buffer.alloc(0);
  call.on('data', (part: Buffer) => {
    received = Buffer.concat([received, part]);
    const status = servingStatus(received);
    if (status !== undefined) sink.responded(status === 'SERVING', status);
    if (received.length > PREFIX_BYTES + MAX_RESPONSE_BYTES) call.close(constants.NGHTTP2_CANCEL);
  });
  call.on('end', () => sink.responded(false, 'no gRPC answer'));
}

/** A HealthCheckRequest: field 1 is the service. */
function healthCheckRequest(service: string): Buffer {
  const name = Buffer.from(service);
  const message = name.length === 0 ? name : Buffer.concat([lengthPrefix(name.length), name]);
  const prefix = Buffer.alloc(PREFIX_BYTES);
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}

/** The tag of field 1, then the length in groups of seven bits. */
function lengthPrefix(length: number): Buffer {
  const bytes = [0x0a];
  for (let rest = length; ; rest >>>= 7) {
    if (rest < 0x80) return Buffer.from([...bytes, rest]);
    bytes.push((rest & 0x7f) | 0x80);
  }
}

/** undefined while more is to come. */
function servingStatus(received: Buffer): string | undefined {
  if (received.length < PREFIX_BYTES) return undefined;
  const length = received.readUInt32BE(1);
  if (received[0] !== 0 || length > MAX_RESPONSE_BYTES) return 'no HealthCheckResponse';
  if (received.length < PREFIX_BYTES + length) return undefined;
  // Without the field it has its default, UNKNOWN.
  const [tag, value = 0] = received.subarray(PREFIX_BYTES, PREFIX_BYTES + length);
  return SERVING_STATUS[tag === 0x08 ? value : 0] ?? 'UNKNOWN';
}
