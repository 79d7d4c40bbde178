// The command levels of a running cluster: from each level on, its comment holds. A release adds at
// most one level (docs/design/formats.md).

/** The level of a new cluster's first record, and of stored data that names none. */
export const FIRST_LEVEL = 1;
/**
 * The level of 0.7.0. No node that supports less is admitted, and a leader raises the level to this
 * before it proposes a command.
 */
export const MIN_LEVEL = 22;

// 0.8.0

/** The default check of a Consul service fails only after it has connected once. */
export const DEFAULT_CHECK_LEVEL = 23;
/** A live instance holds its id against the registrations of other services. */
export const SERVICE_ID_LEVEL = 23;
/** A request for a maintenance mode that is already on is a change, unless it is for a host. */
export const SEPARATE_MAINTENANCE_LEVEL = 23;
/** A crash is recorded, and a last resort needs an instance's connection or a second failure. */
export const CONNECTION_LEVEL = 23;
/** Every service is protected, unless it or the cluster has a setting. */
export const DEFAULT_PROTECTION_LEVEL = 23;
/** An empty service at a copy limit also searches for an instance that its own split has at 0%. */
export const STANDBY_SEARCH_LEVEL = 23;
/** A large service is planned by cohort, or from an excerpt if it has copies. */
export const COHORT_LEVEL = 23;
/** A change of an instance's lifecycle can ask for the guard of protected services. */
export const GUARDED_DRAIN_LEVEL = 23;
/** The audit log records a retirement, and the shares of a split that no instance could take. */
export const SERVICE_AUDIT_LEVEL = 23;

/** The highest level that this version supports. */
export const NEWEST_LEVEL = 23;
