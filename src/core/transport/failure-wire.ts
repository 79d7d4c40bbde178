// Wire encoding of a failed peer request: [outcome kind, code, message].
import { enumeration, text } from '../../shared/msgpack/codec.ts';
import type { ErrorCode } from '../../shared/model/protocol/registry-error.ts';

const errorCodes = enumeration<ErrorCode>({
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

export const failureLayout = { code: errorCodes, message: text };
