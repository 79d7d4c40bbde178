// The records of a service with one active instance (docs/reference/client-protocol.md,
// "Election").

/** In the lease: a value that is new in each campaign, so that each gets its own generation. */
export const CAMPAIGN_KEY = 'rollcall.campaign';
export const STANDBY_KEY = 'rollcall.standby';
/** Every standby has it. A holder of 0.7.0 sends the release codes below only then. */
export const READS_CODES_KEY = 'rollcall.release-codes';
export const LEASE_TTL_MS = 10_000;
/** Only an instance with an origin may have no port. */
export const WORKER = { port: 0, origin: { source: 'worker' } } as const;

export const activeId = (service: string): string => `${service}:active`;
/** The inverse of `activeId`. */
export const electedService = (id: string): string | undefined => /^(.+):active$/.exec(id)?.[1];

/**
 * The reason with which a holder deregisters its lease begins with one of these codes and a colon.
 * `lease_released`: as planned. `lease_failed`: the work ended by itself, or its check failed. Both
 * state that this holder and all earlier ones have stopped. `lease_abandoned`: the work did not stop.
 */
const RELEASE_CODES = ['lease_released', 'lease_failed', 'lease_abandoned'] as const;
export type ReleaseCode = (typeof RELEASE_CODES)[number];

export const releaseCodeOf = (reason: string): ReleaseCode | undefined =>
  RELEASE_CODES.find((code) => reason.startsWith(`${code}:`));

/** A rollcall.v1.Instance from either API. */
interface Listed {
  readonly namespace: string;
  readonly service_name: string;
  readonly instance_id: string;
  readonly metadata: Readonly<Record<string, string>>;
  readonly status: string | number;
  readonly generation: string;
}

export const isActiveLease = (one: Listed): boolean =>
  one.instance_id === activeId(one.service_name) && CAMPAIGN_KEY in one.metadata;

/** The value is the standby's id, which a copy or a mirrored record does not have. */
export const isStandby = (one: Listed): boolean => one.metadata[STANDBY_KEY] === one.instance_id;

/** The standbys that may campaign, oldest first. Maintenance and missed heartbeats exclude one. */
export const successors = <T extends Listed>(instances: Iterable<T>): readonly T[] =>
  [...instances]
    .filter((one) => isStandby(one) && String(one.status).toLowerCase() === 'starting')
    .toSorted((one, other) => Number(one.generation) - Number(other.generation));

/** True for an instance that runs outside the election, if its service has an active instance. */
export const isOutsider = (one: Listed & { readonly copy_of?: string }): boolean =>
  String(one.status).toLowerCase() === 'healthy' &&
  !one.copy_of &&
  !isActiveLease(one) &&
  !isStandby(one);

/** Omits the leases that one of the `remaining` instances can take over. */
export function withoutHandovers<T extends Listed>(
  leaving: readonly T[],
  remaining: Iterable<T>,
): readonly T[] {
  const served = new Set(successors(remaining).map(serviceKey));
  return leaving.filter((one) => !isActiveLease(one) || !served.has(serviceKey(one)));
}

const serviceKey = (one: Listed): string => `${one.namespace}/${one.service_name}`;
