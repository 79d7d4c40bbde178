// Each row of the API's error table: status code, message prefix, ErrorInfo, RetryInfo and
// BadRequest.
import { status } from '@grpc/grpc-js';
import { describe, expect, test } from 'vitest';
import { firstMessageTimeout, toCallFailure } from '../../../../src/api/grpc/status.ts';
import {
  type ErrorCode,
  invalidArgument,
  RegistryError,
} from '../../../../src/shared/model/protocol/registry-error.ts';
import {
  decodeStatusDetails,
  STATUS_DETAILS_KEY,
} from '../../../../src/shared/schema/status-details.ts';

function read(error: unknown) {
  const { code, details, fields = [] } = toCallFailure(error);
  expect(fields.map(({ name }) => name)).toEqual([STATUS_DETAILS_KEY]);
  const rich = decodeStatusDetails(Buffer.from(fields[0]?.value ?? '', 'base64'));
  expect(rich?.code).toBe(code);
  expect(rich?.message).toBe(details);
  return { code, details, rich };
}

describe('a failure as the client sees it', () => {
  test.for([
    ['notFound', status.NOT_FOUND, 'not_found'],
    ['alreadyExists', status.ALREADY_EXISTS, 'already_exists'],
    ['notLeader', status.UNAVAILABLE, 'not_leader'],
    ['noQuorum', status.UNAVAILABLE, 'no_quorum'],
    ['behind', status.UNAVAILABLE, 'behind'],
    ['shuttingDown', status.UNAVAILABLE, 'shutting_down'],
    ['outcomeUnknown', status.ABORTED, 'outcome_unknown'],
    ['resourceExhausted', status.RESOURCE_EXHAUSTED, 'resource_exhausted'],
  ] as const)(
    '%s has its reason in the message prefix and in ErrorInfo',
    ([code, expected, reason]) => {
      const { code: got, details, rich } = read(new RegistryError(code satisfies ErrorCode, 'why'));
      expect(got).toBe(expected);
      expect(details).toBe(`${reason}: why`);
      expect(rich?.reason).toBe(reason);
      expect(rich?.violations).toBeUndefined();
    },
  );

  test('INVALID_ARGUMENT starts with the field path and carries BadRequest', () => {
    const { code, details, rich } = read(invalidArgument('instances[3].metadata', '65 pairs', 64));
    expect(code).toBe(status.INVALID_ARGUMENT);
    expect(details).toBe('instances[3].metadata: 65 pairs, limit 64');
    expect(rich?.reason).toBe('invalid_argument');
    expect(rich?.violations).toEqual([
      { field: 'instances[3].metadata', description: '65 pairs, limit 64' },
    ]);
  });

  test.for(['generation', 'page_token'] as const)('FAILED_PRECONDITION names %s', (reason) => {
    const { code, details, rich } = read(
      new RegistryError('failedPrecondition', `${reason}: is not current`, { reason }),
    );
    expect(code).toBe(status.FAILED_PRECONDITION);
    expect(details).toBe(`${reason}: is not current`);
    expect(rich?.reason).toBe(reason);
  });

  test('RESOURCE_EXHAUSTED includes a retry delay', () => {
    const withDelay = new RegistryError('resourceExhausted', 'limit 5', { retryAfterMs: 250 });
    expect(read(withDelay).rich?.retryAfterMs).toBe(250);
    const noDelay = new RegistryError('resourceExhausted', 'limit 5');
    expect(read(noDelay).rich?.retryAfterMs).toBe(1000);
  });

  test('does not repeat a reason that the message already starts with', () => {
    const error = new RegistryError('noQuorum', 'no_quorum: two of three are away');
    expect(read(error).details).toBe('no_quorum: two of three are away');
  });

  test('UNIMPLEMENTED names what is missing', () => {
    const error = new RegistryError('unimplemented', 'drain: not in this version');
    const { code, details, rich } = read(error);
    expect(code).toBe(status.UNIMPLEMENTED);
    expect(details).toBe('drain: not in this version');
    expect(rich?.reason).toBe('unimplemented');
  });

  test('an unexpected error is INTERNAL and reveals no details', () => {
    const { code, details } = read(new TypeError('secret of /etc/passwd'));
    expect(code).toBe(status.INTERNAL);
    expect(details).toBe('internal error');
  });

  test('the first-message timeout names its limit', () => {
    expect(firstMessageTimeout(10_000)).toMatchObject({
      code: status.DEADLINE_EXCEEDED,
      details: 'deadline_exceeded: timed out waiting for the first message, limit 10000 ms',
    });
  });
});
