// For calls that only add hints or details to a command's output, and must not make it fail.
import { ClientError } from '../../client/index.ts';

/** Returns undefined if the call fails. */
export async function bestEffort<T>(call: () => Promise<T>): Promise<T | undefined> {
  try {
    return await call();
  } catch (error) {
    if (error instanceof ClientError) return undefined;
    throw error;
  }
}
