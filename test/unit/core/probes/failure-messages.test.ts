// Classification of connection errors as faults of the instance or of the probing node.
import { expect, test } from 'vitest';
import { classifyError } from '../../../../src/core/probes/failure-messages.ts';

const failed = (code: string, address = '10.0.0.1'): Error =>
  Object.assign(new Error(`connect ${code} ${address}:80`), { code, address });

test('resource errors are attributed to the node', () => {
  for (const code of ['EMFILE', 'ENOBUFS', 'EADDRNOTAVAIL']) {
    expect(classifyError(failed(code))).toMatchObject({ isLocalFault: true, isReachable: false });
  }
});

test('a permanently unreachable instance fails the check and counts as not reached', () => {
  const flags = { isLocalFault: false, isReachable: false };
  // As in a container without IPv6.
  expect(classifyError(failed('EADDRNOTAVAIL', '2001:db8::1'))).toEqual({
    message: 'network unreachable',
    ...flags,
  });
  // Broadcast addresses, and addresses blocked by the node's host.
  for (const code of ['EACCES', 'EPERM']) {
    expect(classifyError(failed(code))).toEqual({ message: 'not permitted on the node', ...flags });
  }
});

test.for([
  ['EADDRNOTAVAIL', '::1'],
  ['ENETUNREACH', '2001:db8::1'],
  ['ETIMEDOUT', '10.0.0.2'],
  ['EMFILE', '10.0.0.2'],
] as const)('with several addresses, ECONNREFUSED takes precedence over %s', ([code, address]) => {
  const errors = [failed('ECONNREFUSED'), failed(code, address)];
  const refused = {
    message: 'connection refused',
    isLocalFault: false,
    isReachable: true,
    isRefused: true,
  };
  expect(classifyError(new AggregateError(errors))).toEqual(refused);
  expect(classifyError(new AggregateError(errors.toReversed()))).toEqual(refused);
});
