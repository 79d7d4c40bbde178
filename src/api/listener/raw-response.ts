// HTTP/1.1 error responses that a listener writes to a socket without an HTTP server.
import { jsonText } from '../../shared/text/json-text.ts';
import type { ErrorDetails, FailureStatus } from '../../shared/model/protocol/error-catalogue.ts';
import { maskTokens } from '../../shared/model/access/token-text.ts';

export const errorBody = (
  code: string,
  reason: string,
  message: string,
  more?: ErrorDetails,
): string => maskTokens(jsonText({ error: { code, reason, message, ...more } }));

/** Returns the raw response for an HTTP/1 client that connects to the gRPC port. */
export const wrongPortResponse = (): string =>
  rawResponse([
    '400 Bad Request',
    'invalid_argument',
    'request: this port serves gRPC; use the HTTP port, set with --listen-http',
  ]);

export type RawError = readonly [status: string, code: FailureStatus, message: string];

export function rawResponse([status, code, message]: RawError): string {
  const body = errorBody(code, '', message);
  return `HTTP/1.1 ${status}\r\nconnection: close\r\ncontent-type: application/json; charset=utf-8\r\ncontent-length: ${Buffer.byteLength(body)}\r\n\r\n${body}`;
}
