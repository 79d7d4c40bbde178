// Builds an instance's health from its checks.
import type { CheckState, Health } from './types.ts';

export const EMPTY_HEALTH: Health = {
  removeAtMs: undefined,
  checks: [],
  failingSinceMs: undefined,
};

export const isFailing = ({ result }: CheckState): boolean => result?.status === 'unhealthy';

/** Returns the health with other checks, or undefined if that leaves nothing to record. */
export function withChecks(
  health: Health | undefined,
  checks: readonly CheckState[],
  registryTimeMs: number,
): Health | undefined {
  const { removeAtMs, failingSinceMs = registryTimeMs } = health ?? EMPTY_HEALTH;
  if (checks.length === 0 && removeAtMs === undefined) return undefined;
  return {
    removeAtMs,
    checks,
    failingSinceMs: checks.some(isFailing) ? failingSinceMs : undefined,
  };
}
