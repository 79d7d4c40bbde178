// The command levels up to MIN_LEVEL, by release: from each level on, its comment holds. A running
// cluster is past them, so only the replay of stored entries and the stored formats depend on them.

// 0.2.0

/** A registration can have `if_absent`, and its result lists the instances that it replaced. */
export const REPORT_REPLACED_LEVEL = 2;
/** Maintenance mode survives the removal of an instance. */
export const PERSISTENT_OVERRIDES_LEVEL = 2;
/** The results of active health checks are replicated. */
export const CHECK_RESULTS_LEVEL = 3;
/** An instance can stay registered after missed heartbeats, and an expiry has a reason. */
export const SILENCE_LEVEL = 3;
/** Services have virtual addresses. */
export const VIRTUAL_IP_LEVEL = 4;
/** Commands carry the client's address, and changes are journaled. */
export const JOURNAL_LEVEL = 5;
/** Grants exist, and a command carries the grant that requested it. */
export const GRANTS_LEVEL = 6;
/**
 * An applied write is also found by its fingerprint, and results returned to another principal are
 * filtered to its visible scope.
 */
export const FINGERPRINT_KEY_LEVEL = 7;
/** Grant changes are recorded in an audit log. */
export const GRANT_CHANGES_LEVEL = 8;

// 0.3.0

/** A check can state the expected status codes, body and certificate. */
export const CHECK_OPTIONS_LEVEL = 9;
/** Maintenance mode is tracked by address. */
export const BY_ADDRESS_LEVEL = 9;
/** An access rule can have the `dns` permission. */
export const DNS_RULE_LEVEL = 10;
/** Service definitions exist. */
export const DEFINITIONS_LEVEL = 11;
/**
 * There are permanent instances, origins, reported checks, warnings and the check fields of Consul,
 * and each check keeps its own result on re-registration.
 */
export const REPORTED_CHECKS_LEVEL = 12;
/** An access rule can have the `backup` permission. */
export const BACKUP_RULE_LEVEL = 13;

// 0.4.0

/**
 * The maintenance flag of an agent without instances expires, a command can leave the flag as it
 * is, and the `operate` permission can end it.
 */
export const AGENT_EXPIRY_LEVEL = 14;
/** A definition never reuses a version of a deleted one with its name. */
export const UNIQUE_VERSIONS_LEVEL = 14;
/** An instance record states its condition. */
export const CONDITION_LEVEL = 15;
/** An entry limits its work on definitions, and follow-up entries do the rest. */
export const FOLLOW_UP_LEVEL = 16;
/** A service definition can have a call policy. */
export const CALL_POLICY_LEVEL = 17;
/**
 * The instances of an agent follow its stored node, and a report can update only the output of a
 * check.
 */
export const STORED_NODES_LEVEL = 18;
/** An instance without a port does not reduce the share of its subset. */
export const PORT_SHARES_LEVEL = 19;

// 0.5.0

/** Services can be protected. */
export const PROTECTION_LEVEL = 20;
/** An access rule can name one stored node, and a name prefix no longer covers stored nodes. */
export const NODE_RULE_LEVEL = 20;
/** An access rule can have the `delegate` permission. */
export const DELEGATION_LEVEL = 20;
/** The token of a grant can be replaced. */
export const ROTATION_LEVEL = 20;
/** The checks of a stored node stop applying when its host agent expires. */
export const NODE_EXPIRY_LEVEL = 20;
/** An empty service records the removal of its last instance, and can be retired. */
export const RETIREMENT_LEVEL = 20;
/** The result of a check can have the start of the failing response. */
export const FAILURE_BODY_LEVEL = 20;

// 0.6.0

/** A last resort follows probes and any later claim to its address, and mirrors keep its rank. */
export const EVIDENCE_LEVEL = 21;
/** Grants record their authors, a rotation can revoke by them, and teams own their audit entries. */
export const GRANT_AUTHORS_LEVEL = 21;
/** Bounded logs and tables keep a share for each namespace or team. */
export const SHARES_LEVEL = 21;
/** A retry gets a result that was stored before access control, even if the write had no effect. */
export const EARLIER_RESULT_LEVEL = 21;
/** Resolving an unchanged service again changes no weight. */
export const STABLE_WEIGHTS_LEVEL = 21;

// 0.7.0

/** A refusal that a check has seen since the last heartbeat rules out a last resort. */
export const CHECK_REFUSAL_LEVEL = 22;
/** An instance that fails a check which selects a role is no candidate for a last resort. */
export const ROLE_CHECK_LEVEL = 22;
/** An instance that the expiry brake keeps does not hold its id. */
export const HELD_ID_LEVEL = 22;
/** An expiry skips an instance that its protected service has come to need since the proposal. */
export const SPARED_EXPIRY_LEVEL = 22;
/** The instances that a service examines before it searches count towards the work of the entry. */
export const SEARCH_COST_LEVEL = 22;
