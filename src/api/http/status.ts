// Maps errors to an HTTP status and the body {"error": {"code", "reason", "message", …}}.
// Fields are reported under their HTTP names.
import {
  type FailureStatus,
  STATUS_CODES,
  statusOf,
} from '../../shared/model/protocol/error-catalogue.ts';
import { ACCESS_CONTROL_OFF } from '../../shared/net/tls/rejection.ts';
import { InputError } from '../../shared/model/values/input-error.ts';
import { type Failure, toFailure } from '../handlers/failure.ts';
import { errorBody, type RawError, rawResponse } from '../listener/raw-response.ts';

/** An HTTP-level error for a request that never reached an API handler. */
export class HttpError extends Error {
  override readonly name = 'HttpError';
  readonly statusCode: number;
  readonly code: FailureStatus;
  readonly headers: Readonly<Record<string, string>>;

  constructor(
    statusCode: number,
    code: FailureStatus,
    message: string,
    headers: Readonly<Record<string, string>> = {},
  ) {
    super(message);
    this.statusCode = statusCode;
    this.code = code;
    this.headers = headers;
  }
}

export interface HttpFailure {
  readonly statusCode: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

export function toHttpFailure(error: unknown): HttpFailure {
  if (error instanceof HttpError) {
    const { statusCode, headers, code, message } = error;
    return { statusCode, headers, body: errorBody(code, '', message) };
  }
  const failure = error instanceof InputError ? inputFailure(error) : toFailure(error);
  const { reason, message, retryAfterMs, field, ...details } = failure;
  const status = statusOf(reason);
  const text = reason === 'invalid_argument' ? withHttpField(message) : message;
  return {
    statusCode: STATUS_CODES[status].http,
    headers: {
      ...(retryAfterMs !== undefined && { 'retry-after': String(Math.ceil(retryAfterMs / 1000)) }),
      ...(status === 'unauthenticated' && { 'www-authenticate': 'Bearer' }),
    },
    body: errorBody(status, reason === status ? '' : reason, text, {
      field: field && withHttpField(field),
      ...details,
    }),
  };
}

function inputFailure({ field, message }: InputError): Failure {
  const [path, text] = field === '' ? ['body', `body: ${message}`] : [field, message];
  return { reason: 'invalid_argument', message: text, field: path };
}

/** Maps gRPC field paths to the names used in the HTTP API. */
const HTTP_FIELD_NAMES: readonly (readonly [RegExp, string])[] = [
  [/^(?:instance|read)\./, ''],
  [/^selector\.tags\[\d+\]/, 'tag'],
  [/^selector\.tags\b/, 'tag'],
  [/^selector\.services(?:\[\d+\])?/, 'service_name'],
  [/^selector\.statuses(?:\[\d+\])?/, 'status'],
  [/^selector\./, ''],
  [/^drain\b(?:\.timeout_ms)?/, 'drain_ms'],
  [/^request_id\b/, 'idempotency-key'],
];

function withHttpField(text: string): string {
  const [pattern, name] = HTTP_FIELD_NAMES.find(([one]) => one.test(text)) ?? [];
  return pattern === undefined || name === undefined ? text : text.replace(pattern, name);
}

/**
 * Returns the raw HTTP response to an unparsable request, given the error code of Node's parser.
 */
export const malformedRequestResponse = (errorCode: string | undefined): string =>
  rawResponse(parserError(errorCode));

/** Describes an error code of Node's parser. */
export const parserError = (errorCode: string | undefined): RawError =>
  PARSER_ERRORS[errorCode ?? ''] ?? [
    '400 Bad Request',
    'invalid_argument',
    'request: is not HTTP/1.1; this port accepts neither TLS nor gRPC',
  ];

const INVALID_PATH = [
  '400 Bad Request',
  'invalid_argument',
  'request: the URL has a character that must be percent-encoded: %20 for a space, %C3%BC for ü',
] as const;
const INVALID_HEADER = [
  '400 Bad Request',
  'invalid_argument',
  'headers: contain an invalid character, such as the carriage return that $(cat FILE) keeps from a Windows file',
] as const;

const PARSER_ERRORS: Readonly<Record<string, RawError>> = {
  ERR_HTTP_REQUEST_TIMEOUT: [
    '408 Request Timeout',
    'deadline_exceeded',
    'request: timed out, limit 5 s for the headers and 10 s for the whole request',
  ],
  ERR_SSL_HTTP_REQUEST: [
    '400 Bad Request',
    'invalid_argument',
    'request: this port speaks TLS: call it with https://',
  ],
  ERR_SSL_NO_CERTIFICATE: ['403 Forbidden', 'permission_denied', ACCESS_CONTROL_OFF],
  HPE_INVALID_URL: INVALID_PATH,
  HPE_INVALID_CONSTANT: INVALID_PATH,
  HPE_INVALID_HEADER_TOKEN: INVALID_HEADER,
  HPE_LF_EXPECTED: INVALID_HEADER,
  HPE_CR_EXPECTED: INVALID_HEADER,
  HPE_HEADER_OVERFLOW: [
    '431 Request Header Fields Too Large',
    'resource_exhausted',
    'headers: too large, limit 16384 bytes',
  ],
};
