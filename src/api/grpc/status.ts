// Maps failures to gRPC statuses (see the top of registry.proto). The message starts with the
// ErrorInfo reason, so that users and programs see the same identifier.
import { problemOf, STATUS_CODES, statusOf } from '../../shared/model/protocol/error-catalogue.ts';
import type { CallFailure } from '../../shared/net/grpc/response-headers.ts';
import { STATUS_DETAILS_KEY, encodeStatusDetails } from '../../shared/schema/status-details.ts';
import { type Failure, failure, toFailure } from '../handlers/failure.ts';

export const toCallFailure = (error: unknown): CallFailure => callFailure(toFailure(error));

/** The failure for a stream whose first message did not arrive in time. */
export function firstMessageTimeout(limitMs: number): CallFailure {
  const message = `timed out waiting for the first message, limit ${limitMs} ms`;
  return callFailure(failure('deadline_exceeded', message));
}

function callFailure({ reason, message, retryAfterMs, ...metadata }: Failure): CallFailure {
  const code = STATUS_CODES[statusOf(reason)].grpc;
  const { field = '' } = metadata;
  const violations = [{ field, description: problemOf({ message, field }) }];
  const details = encodeStatusDetails({
    code,
    message,
    reason,
    metadata,
    ...(reason === 'invalid_argument' && { violations }),
    ...(retryAfterMs === undefined ? {} : { retryAfterMs }),
  });
  const value = Buffer.from(details).toString('base64');
  return { code, details: message, fields: [{ name: STATUS_DETAILS_KEY, value }] };
}
