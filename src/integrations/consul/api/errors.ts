// Maps errors to the statuses and plain-text bodies that Consul's clients expect.
import {
  problemOf,
  STATUS_CODES,
  statusOf,
} from '../../../shared/model/protocol/error-catalogue.ts';
import { InputError } from '../../../shared/model/values/input-error.ts';
import { maskTokens } from '../../../shared/model/access/token-text.ts';
import { type Failure, toFailure } from '../../../api/handlers/failure.ts';
import { HttpError, type HttpFailure, parserError } from '../../../api/http/status.ts';

export const PLAIN_TEXT = 'text/plain; charset=utf-8';

/** An error whose status and message are sent as they are. */
export const consulError = (
  statusCode: number,
  message: string,
  headers?: Readonly<Record<string, string>>,
): HttpError => new HttpError(statusCode, 'invalid_argument', message, headers);

export const badRequest = (message: string): HttpError => consulError(400, message);

/** `hasToken` distinguishes an unknown token from a request without one. */
export function toConsulFailure(error: unknown, hasToken: boolean): HttpFailure {
  if (error instanceof HttpError) {
    // The shared router begins a 405 with the native API's reason.
    const problem = problemOf({ message: error.message, reason: 'unimplemented' });
    return plainText(error.statusCode, problem, error.headers);
  }
  if (error instanceof InputError) {
    return plainText(400, error.field === '' ? `body: ${error.message}` : error.message);
  }
  const failure = toFailure(error);
  const { retryAfterMs } = failure;
  const headers =
    retryAfterMs === undefined ? {} : { 'retry-after': String(Math.ceil(retryAfterMs / 1000)) };
  return plainText(...describe(failure, hasToken), headers);
}

/** Clients match the texts `ACL not found`, `Permission denied` and `No cluster leader`. */
function describe({ reason, message }: Failure, hasToken: boolean): [number, string] {
  const status = statusOf(reason);
  if (status === 'unauthenticated') return [403, hasToken ? 'ACL not found' : 'Permission denied'];
  if (status === 'permission_denied') {
    return [403, `Permission denied: ${problemOf({ reason, message })}`];
  }
  if (reason === 'no_quorum' || reason === 'not_leader') return [500, 'No cluster leader'];
  // Consul reports every server-side failure as 500, and its clients retry on that status.
  return [status === 'unimplemented' ? 501 : Math.min(STATUS_CODES[status].http, 500), message];
}

const plainText = (
  statusCode: number,
  message: string,
  headers: Readonly<Record<string, string>> = {},
): HttpFailure => ({
  statusCode,
  headers: { ...headers, 'content-type': PLAIN_TEXT },
  body: maskTokens(message),
});

/** Returns the raw response to an unparsable request, given the error code of Node's parser. */
export function malformedResponse(errorCode: string | undefined): string {
  const [status, , message] = parserError(errorCode);
  const headers = `content-type: ${PLAIN_TEXT}\r\ncontent-length: ${Buffer.byteLength(message)}`;
  return `HTTP/1.1 ${status}\r\nconnection: close\r\n${headers}\r\n\r\n${message}`;
}
