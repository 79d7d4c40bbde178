// gRPC response headers and trailers. The texts match those of grpc-js, which existing clients
// expect.
import { indexableField } from '../http2/hpack-encoder.ts';
import type { HeaderField } from '../http2/header-field.ts';
import { type Status, status } from './status.ts';

/** The error status of a call. */
export interface CallFailure {
  readonly code: Status;
  readonly details: string;
  readonly fields?: readonly HeaderField[];
  /** Set by `constantFailure`. */
  readonly trailers?: readonly HeaderField[];
}

const BASE_HEADERS = [
  indexableField(':status', '200'),
  indexableField('content-type', 'application/grpc+proto'),
];

export const ACCEPT_ENCODING = indexableField('grpc-accept-encoding', 'identity,deflate,gzip');

/** Response headers, sent before the first message. */
export const RESPONSE_HEADERS: readonly HeaderField[] = [
  ...BASE_HEADERS,
  ACCEPT_ENCODING,
  indexableField('grpc-encoding', 'identity'),
];

/** Trailers of a successful call. */
export const OK_TRAILERS: readonly HeaderField[] = [
  indexableField('grpc-status', String(status.OK)),
  indexableField('grpc-message', 'OK'),
];

/**
 * Rejects other content types that start with `application/grpc`, such as gRPC-Web, whose clients
 * cannot read the response.
 */
export const isGrpcContentType = (type: string): boolean =>
  /^application\/grpc(?:$|[+; ])/.test(type);

export const UNSUPPORTED_TYPE: readonly HeaderField[] = [indexableField(':status', '415')];
export const METHOD_NOT_ALLOWED: readonly HeaderField[] = [
  indexableField(':status', '405'),
  indexableField('allow', 'POST'),
];

/** Returns trailers if the headers were sent (`headersSent`), otherwise a Trailers-Only response. */
export function failureFields(failure: CallFailure, headersSent: boolean): readonly HeaderField[] {
  const { code, details, fields = [] } = failure;
  const trailers = failure.trailers ?? [
    { name: 'grpc-status', value: String(code) },
    // encodeURI throws on a lone surrogate, which the round trip through UTF-8 replaces.
    { name: 'grpc-message', value: encodeURI(Buffer.from(details).toString()) },
    ...fields,
  ];
  return headersSent ? trailers : [...BASE_HEADERS, ...trailers];
}

/** For a failure that many calls get: it is encoded once, and sent once per connection. */
export const constantFailure = (failure: CallFailure): CallFailure => ({
  ...failure,
  trailers: failureFields(failure, true).map(({ name, value }) => indexableField(name, value)),
});

/** The failure for a method that takes exactly one request message and got none, or a second. */
export const wrongRequestCount = (count: 'no' | 'a second', path: string): CallFailure => ({
  code: status.UNIMPLEMENTED,
  details: `Received ${count} request message for the method ${path}, which takes exactly one`,
});
