// Builds the `Caller` that a listener passes to its handlers for a request with a token.
import type { Caller } from '../../src/api/auth/caller.ts';
import { Credentials } from '../../src/api/auth/credentials.ts';

export const callerWith = (token: string): Caller => ({
  credentials: new Credentials(() => token),
  origin: () => ({ actor: '', from: '127.0.0.1' }),
  shortWaitOptions: {},
  hasGivenUp: () => false,
  peer: () => '127.0.0.1:1',
  cancellable: () => ({ signal: new AbortController().signal }),
});
