// Wire encoding of a failed peer request: [outcome kind, code, message].
import { type Fields, asFields, textAt } from '../lib/positional.ts';
import type { ErrorCode } from '../model/registry-error.ts';
import { enumCodec } from './fields.ts';

export const errorCodes = enumCodec<ErrorCode>({
  invalidArgument: 0,
  notFound: 1,
  alreadyExists: 2,
  failedPrecondition: 3,
  notLeader: 4,
  noQuorum: 5,
  behind: 6,
  shuttingDown: 7,
  outcomeUnknown: 8,
  resourceExhausted: 9,
  unimplemented: 10,
});

export function failureFromFields(fields: Fields): {
  readonly kind: 'failed';
  readonly code: ErrorCode;
  readonly message: string;
} {
  asFields(fields, 3, 'failed');
  return {
    kind: 'failed',
    code: errorCodes.nameAt(fields, 1, 'failed.code'),
    message: textAt(fields, 2, 'failed.message'),
  };
}
