// Binds the same ephemeral port on several sockets. The kernel picks a port that is free for the
// first socket only, so it may be in use on another address or protocol.
import { errorCode } from '../../lib/errors.ts';

const MAX_ATTEMPTS = 20;

/** Calls `bind` again after EADDRINUSE if `port` is 0. A failed `bind` must close its sockets. */
export async function retryEphemeral<T>(port: number, bind: () => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await bind();
    } catch (error) {
      const isInUse = errorCode(error) === 'EADDRINUSE';
      if (port !== 0 || !isInUse || attempt === MAX_ATTEMPTS) throw error;
    }
  }
}
