// Marks a registration whose claim to an address is unverified (health/address-reuse.ts).
import type { Health } from './types.ts';

/** Shared, because every instance behind a common address may have this health. */
export const ONLY_UNVERIFIED: Health = {
  removeAtMs: undefined,
  checks: [],
  failingSinceMs: undefined,
  isUnverified: true,
};

/** Sets `Health.isUnverified`, which lasts as long as the registration. */
export const unverified = (health: Health | undefined): Health =>
  health === undefined ? ONLY_UNVERIFIED : { ...health, isUnverified: true };
