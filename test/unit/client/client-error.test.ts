// Classification of gRPC errors: whether the call may have been applied, and whether to retry.
import { Metadata, type ServiceError, status } from '@grpc/grpc-js';
import { describe, expect, test } from 'vitest';
import { clientErrorFrom } from '../../../src/client/core/errors/client-error.ts';
import {
  encodeStatusDetails,
  STATUS_DETAILS_KEY,
} from '../../../src/shared/schema/status-details.ts';
import { TLS_REQUIRED } from '../../../src/shared/net/tls/rejection.ts';
import { asSent } from '../../support/scripted-registry.ts';

function serviceError(code: status, details: string, metadata = new Metadata()): ServiceError {
  return Object.assign(new Error(details), { code, details, metadata });
}

describe('a status', () => {
  test.for([
    [status.INVALID_ARGUMENT, 'port: 0, limit 1', 'final'],
    [status.NOT_FOUND, 'not_found: no such instance', 'final'],
    [status.ALREADY_EXISTS, '', 'final'],
    [status.FAILED_PRECONDITION, 'generation', 'final'],
    [status.UNIMPLEMENTED, 'drain', 'final'],
    [status.PERMISSION_DENIED, '', 'final'],
    [status.RESOURCE_EXHAUSTED, 'resource_exhausted: writes', 'retry'],
    [status.UNAVAILABLE, 'not_leader: moved', 'retry'],
    [status.UNAVAILABLE, 'no_quorum: no leader', 'retry'],
    [status.UNAVAILABLE, 'behind: revision 7', 'retry'],
    [status.UNAVAILABLE, 'shutting_down: bye', 'retry'],
    [
      status.UNAVAILABLE,
      'No connection established. Last error: connect ECONNREFUSED 127.0.0.1:1',
      'retry',
    ],
    [status.UNAVAILABLE, 'Stream refused by server', 'retry'],
    [status.UNAVAILABLE, 'Connection dropped', 'unknown'],
    [status.ABORTED, 'outcome_unknown: appended', 'unknown'],
    [status.DEADLINE_EXCEEDED, 'Deadline exceeded', 'unknown'],
    [status.CANCELLED, 'Call cancelled', 'unknown'],
    [status.INTERNAL, 'internal error', 'unknown'],
    [status.UNKNOWN, '', 'unknown'],
  ] as const)('%i "%s" is %s', ([code, details, fate]) => {
    expect(clientErrorFrom(asSent({ code, details }), 'a:1').fate).toBe(fate);
  });

  test('for an unimplemented method names the node', () => {
    const details = 'The server does not implement the method /rollcall.v1.Registry/Explain';
    const error = clientErrorFrom(serviceError(status.UNIMPLEMENTED, details), 'a:1');
    expect(error).toMatchObject({ fate: 'final', unknownCall: true });
    expect(error.message).toBe(
      'a:1 does not support this call: it runs an earlier version, or this is its peer port',
    );
  });

  test('for an unreachable node has a readable message', () => {
    const refused = serviceError(
      status.UNAVAILABLE,
      'No connection established. Last error: connect ECONNREFUSED',
    );
    const error = clientErrorFrom(refused, 'a:1');
    expect(error).toMatchObject({
      message: 'a:1 refused the connection',
      code: 'ROLLCALL_UNAVAILABLE',
      cause: refused,
      unreachable: true,
    });
  });

  test.for([
    ['Name resolution failed for target dns:a:1', 'a:1 cannot be resolved'],
    [
      'No connection established. Last error: Protocol error (2026-12-23T23:30:41.558Z). Resolution note: ',
      'a:1 does not serve gRPC: use the port set with --listen-client',
    ],
    ['No connection established. Last error: connect EHOSTUNREACH', 'a:1 cannot be reached'],
  ] as const)('with details "%s" has a readable message', ([details, text]) => {
    const error = clientErrorFrom(serviceError(status.UNAVAILABLE, details), 'a:1');
    expect(error).toMatchObject({ message: expect.stringContaining(text), unreachable: true });
  });

  test('from a node that requires TLS names the node and allows failover', () => {
    const refused = serviceError(status.FAILED_PRECONDITION, TLS_REQUIRED);
    expect(clientErrorFrom(refused, 'a:1')).toMatchObject({
      message:
        'a:1 speaks TLS: connect with the CA certificate (--tls-ca) and a client certificate or token',
      fate: 'retry',
      status: 'UNAVAILABLE',
      unreachable: true,
    });
  });

  test('for a rejected certificate reports that it has expired', () => {
    const details = 'No connection established. Last error: Failed to connect (2026-12-23T';
    const refused = serviceError(status.UNAVAILABLE, details);
    expect(clientErrorFrom(refused, 'a:1').message).toContain(
      'or it rejected the client certificate',
    );
    expect(clientErrorFrom(refused, 'a:1', { certProblem: 'ended yesterday' }).message).toBe(
      'a:1 rejected the client certificate, which ended yesterday',
    );
  });

  test('for a rejected certificate is recognized even if the connection closes before the alert', () => {
    const details = 'No connection established. Last error: read ECONNRESET (2026-12-23T';
    const reset = serviceError(status.UNAVAILABLE, details);
    expect(clientErrorFrom(reset, 'a:1', { certProblem: 'ended yesterday' }).message).toBe(
      'a:1 rejected the client certificate, which ended yesterday',
    );
    expect(clientErrorFrom(reset, 'a:1', { certProblem: undefined }).message).toBe(
      'a:1 cannot be reached',
    );
  });

  test('carries the retry delay that the node requested', () => {
    const metadata = new Metadata();
    const details = { code: 8, message: '', reason: 'resource_exhausted', retryAfterMs: 1250 };
    metadata.set(STATUS_DETAILS_KEY, encodeStatusDetails(details));
    const error = clientErrorFrom(serviceError(status.RESOURCE_EXHAUSTED, 'busy', metadata), 'a:1');
    expect(error.retryAfterMs).toBe(1250);
  });
});
