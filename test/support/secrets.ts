// The `Secrets` dependency for listeners in tests: real random bytes and no proof.
import { randomBytes } from 'node:crypto';
import type { Secrets } from '../../src/api/auth/caller.ts';

export const secrets: Secrets = { random: randomBytes, bootstrapSecret: () => Promise.resolve('') };
