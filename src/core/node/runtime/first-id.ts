// Ids for peer requests.
import { seededRandom } from '../../../shared/lib/random.ts';

/**
 * A random first id, so that ids do not collide across restarts. Safe for up to 2^32 ids per
 * process.
 */
export function firstId(seed: number): number {
  return seededRandom(seed).integer(1, 1 << 20) * 2 ** 32;
}
