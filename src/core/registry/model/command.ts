// The commands in the Raft log, and their results. Commands carry the time, because the state
// machine has no clock. commands/ defines the format and the behaviour of each.
import type { Revision } from '../../../shared/lib/ids.ts';
import type { Ipv4Range } from '../../../shared/net/address/ipv4.ts';
import type { Permission } from './access-rule.ts';
import type { ChangeGrant, GrantRejection, MakeGrant, RevokeGrant } from './grant-command.ts';
import type { Scan, Definition, DefinitionStatus } from './definition.ts';
import type { CheckStatus, RecordedResult, Lifecycle } from '../instance/types.ts';

/**
 * Limits enforced by apply. Each command carries the leader's values, so differently configured
 * nodes do not diverge.
 */
export interface RegistryLimits {
  /** Default 1,000,000. */
  readonly maxInstances: number;
  /**
   * Size and retention of the deduplication table. Defaults: 250,000 entries and 600,000 ms of
   * registry time. The oldest entries are evicted first.
   */
  readonly dedupEntries: number;
  readonly dedupWindowMs: number;
  /** Whether a namespace is limited to its share (shares.ts). Since command level 21. */
  readonly reserveShares?: boolean;
}

/** Set by the leader when it proposes the command. */
export interface CommandHeader {
  /**
   * Registry time: milliseconds since the cluster formed. Follows the leader's monotonic clock and
   * never goes back or jumps.
   */
  readonly registryTimeMs: number;
  /**
   * The leader's wall clock. Used for timestamps, and to decide whether a grant has expired so that
   * its name can be reused.
   */
  readonly unixTimeMs: number;
  /** The requester: a grant name, or e.g. `node n1` for an expiry. '' if unknown. */
  readonly actor: string;
  /**
   * The client's address as seen by the receiving listener. '' if unknown, or if the cluster itself
   * issued the command. Since command level 5.
   */
  readonly from: string;
  /**
   * Id of the client's grant (`Grant.number`). Absent if it presented none, or if the cluster
   * itself issued the command. Since level 6.
   */
  readonly grant?: Revision | undefined;
  /**
   * Idempotency key; '' means none. Scoped by command kind. retries.ts handles an id that two
   * principals use.
   */
  readonly requestId: string;
  /**
   * The limits for this command on every node and in every replay, regardless of local
   * configuration.
   */
  readonly limits: RegistryLimits;
}

export interface RegisterItem {
  readonly namespace: string;
  readonly serviceName: string;
  readonly instanceId: string;
  readonly lifecycle: Lifecycle;
  readonly ttlMs: number;
  /** Names of the health checks in `body`. Absent if there are none. Since level 3. */
  readonly checks?: readonly string[];
  /** Set if the body has fields that nodes below this command level would skip or misread. */
  readonly level?: number;
  /** Canonical encoding of the InstanceBody. */
  readonly body: Uint8Array;
}
export interface Register {
  readonly kind: 'register';
  readonly item: RegisterItem;
  /** If not 0, register only if this generation is current. */
  readonly ifGeneration: Revision;
  /** Register only if the id is free or already has this exact registration. Since level 2. */
  readonly ifAbsent?: true;
}
/** Atomic. The API layer validates that there are 1 to 1000 items with distinct ids. */
export interface RegisterBatch {
  readonly kind: 'registerBatch';
  readonly items: readonly RegisterItem[];
}
export interface Deregister {
  readonly kind: 'deregister';
  readonly namespace: string;
  readonly instanceId: string;
  /** 0 matches any generation. */
  readonly generation: Revision;
  readonly reason: string;
  /** Not if that leaves a protected service without traffic. Since level 20. */
  readonly isGuarded?: true;
}
export interface SetStatus {
  readonly kind: 'setStatus';
  readonly namespace: string;
  readonly instanceId: string;
  readonly generation: Revision;
  /** Undefined means unchanged. */
  readonly lifecycle: Lifecycle | undefined;
  /** Undefined means unchanged. */
  readonly maintenance: boolean | undefined;
  readonly reason: string;
  /** Also if that leaves a protected service without traffic. Since level 20. */
  readonly force?: true;
  /** The guard applies to the lifecycle too, because an operator sets it. Since level 23. */
  readonly isGuarded?: true;
}
/** Sets the status of a reported check. Changes nothing if the status is the same. Since level 12. */
export interface ReportCheck {
  readonly kind: 'reportCheck';
  readonly namespace: string;
  readonly instanceId: string;
  /** 0 matches any generation. */
  readonly generation: Revision;
  readonly check: string;
  readonly status: CheckStatus;
  readonly output: string;
  /** Stores the output even if the status is unchanged. Since level 18. */
  readonly updatesOutput?: true;
}
/** Continues to bring an agent's instances in step with its stored node. Since level 18. */
export interface FollowNode {
  readonly kind: 'followNode';
  readonly namespace: string;
  readonly agent: string;
}
/**
 * Sets an agent's maintenance flag, and updates up to AGENT_BATCH (agents.ts) of its instances.
 * Continue with `keepsFlag` until the result counts fewer. Since level 12.
 */
export interface SetAgentMaintenance {
  readonly kind: 'setAgentMaintenance';
  readonly namespace: string;
  readonly agent: string;
  /** Undefined ends maintenance mode. */
  readonly reason: string | undefined;
  /** Only updates instances, to match the current flag. Has no `reason`. Since level 14. */
  readonly keepsFlag?: true;
  /** Also if that leaves a protected service without traffic. Since level 20. */
  readonly force?: true;
}
/** Identifies one registration. A reference to a generation that is not current is ignored. */
export interface RegistrationRef {
  readonly namespace: string;
  readonly instanceId: string;
  readonly generation: Revision;
}
/** Proposed by the leader only. Since level 22, it skips failed instances that protection needs. */
export interface Expire {
  readonly kind: 'expire';
  readonly items: readonly RegistrationRef[];
  /**
   * Absent: the TTL expired. `checks_failed`: a check has failed for too long; instances whose
   * checks have since recovered are skipped. Since level 3.
   */
  readonly reason?: 'checks_failed';
}
/**
 * Records the results of probes, and the expiry of reported checks. Items are ignored if the
 * instance has no such check, or if the status and output are unchanged. Since level 3.
 */
export interface RecordChecks {
  readonly kind: 'recordChecks';
  readonly items: readonly CheckResultItem[];
}
/**
 * What the leader knows of a self-registered instance's connection. `open` includes silent. `reached`:
 * the node that has it has also connected to the instance's port. `crashed`: it has closed, and that
 * port now refuses connections.
 */
export type ConnectionState = 'open' | 'reached' | 'crashed';
/** An item that can report a failure. */
export interface FailureRef extends RegistrationRef {
  /**
   * Unix time of the last heartbeat or passing check that the sender knows of. Default: one TTL or
   * check cycle before the command. Since level 21.
   */
  readonly aliveAtMs?: number | undefined;
  /** Undefined if it has no connection. Only a missed TTL can have `crashed`. Since level 23. */
  readonly connection?: ConnectionState | undefined;
}
export interface CheckResultItem extends FailureRef, RecordedResult {
  /** Name of the check, CANDIDATE_PROBE or ADDRESS_CHECK (level 21), or CONNECTION_CHANGE (23). */
  readonly check: string;
  /**
   * For CANDIDATE_PROBE: the Unix time at which the instance's address began to refuse its checks.
   * Only logs of 0.7.0 have it.
   */
  readonly refusedAtMs?: number | undefined;
}
/**
 * Takes instances that missed their TTL out of rotation, and restores those that resumed
 * heartbeats. Proposed by the leader only. Since level 3.
 */
export interface MarkMissedTtl {
  readonly kind: 'markMissedTtl';
  readonly items: readonly MissedTtlItem[];
}
export interface MissedTtlItem extends FailureRef {
  /** Registry time (never 0) at which to remove the instance; undefined if heartbeats resumed. */
  readonly removeAtMs: number | undefined;
}
/**
 * Sets the virtual address range and assigns addresses to waiting services. It also advances
 * registry time, which frees the addresses of long-removed services. Proposed by the leader only.
 * Since level 4.
 */
export interface Allocate {
  readonly kind: 'allocateVirtualAddresses';
  readonly range: Ipv4Range;
}
/** Creates or replaces a service definition. Since level 11. */
export interface PutDefinition {
  readonly kind: 'putDefinition';
  readonly definition: Definition;
  /** If not 0, put only if this version is current. */
  readonly ifVersion: number;
  readonly ifAbsent: boolean;
  /**
   * The `max_definition_members` setting of the node that received the request: the cluster-wide
   * limit on instances that definitions copy or reweight. Not part of the fingerprint.
   */
  readonly memberLimit: number;
  /**
   * The instances that the selector matched when the receiving node searched its catalogue, and the
   * revision at which the search began. Not part of the fingerprint.
   */
  readonly scan: Scan;
  /** Also if that leaves a protected service without traffic. Since level 20. */
  readonly force?: true;
}

/** The leader continues work that earlier entries have deferred. Requires command level 16. */
export interface ResolveDefinitions {
  readonly kind: 'resolveDefinitions';
  /** The leader's `max_definition_members` setting. */
  readonly memberLimit: number;
  readonly services: readonly {
    readonly namespace: string;
    readonly name: string;
    /** The version of the definition for which the scan was made. */
    readonly version: number;
    /** The selected instances that have no copy, if the definition is incomplete. */
    readonly scan: Scan | undefined;
  }[];
}
/** Since level 11. */
export interface DeleteDefinition {
  readonly kind: 'deleteDefinition';
  readonly namespace: string;
  readonly name: string;
  /** Delete only if this version is current. */
  readonly ifVersion?: number;
  /** Only with `ifVersion`, which otherwise leaves the call policy in place. */
  readonly withCallPolicy?: true;
  /** The same for the protection. Since level 20. */
  readonly withProtection?: true;
  /** Also if that leaves a protected service without traffic. Since level 20. */
  readonly force?: true;
}
/** Changes the cluster's default for protection. Since level 20, as are the next two. */
export interface SetProtection {
  readonly kind: 'setProtection';
  /** Undefined means unchanged. */
  readonly isOn: boolean | undefined;
  /** 0 means unchanged. */
  readonly lastResortMs: number;
}
/** Applies the leader's configuration, where no operator has set anything. */
export interface StartProtection {
  readonly kind: 'startProtection';
  readonly turnsOn: boolean;
  /** The cluster has its `own` data, or has replaced a lost one: `empty`, or from a `backup`. */
  readonly origin: 'own' | 'empty' | 'backup';
}
export interface EndLastResort {
  readonly kind: 'endLastResort';
  readonly namespace: string;
  readonly name: string;
}
/** Stops reporting a service without instances as down. Since level 20. */
export interface RetireService {
  readonly kind: 'retireService';
  readonly namespace: string;
  readonly name: string;
  /** The current version of the service's definition, which is deleted, or 0 if it has none. */
  readonly definitionVersion: number;
}
export type CommandBody =
  | Register
  | RegisterBatch
  | Deregister
  | SetStatus
  | ReportCheck
  | SetAgentMaintenance
  | FollowNode
  | Expire
  | RecordChecks
  | MarkMissedTtl
  | Allocate
  | MakeGrant
  | ChangeGrant
  | RevokeGrant
  | PutDefinition
  | DeleteDefinition
  | ResolveDefinitions
  | RetireService
  | SetProtection
  | StartProtection
  | EndLastResort;
/** The kind is a part of stored deduplication keys (record-codec.ts), so it cannot be renamed. */
export type CommandKind = CommandBody['kind'];

/**
 * A complete command. `fingerprint` is a 64-bit hex hash of the body as the client sent it. Reusing
 * a request_id with a different fingerprint is rejected.
 */
export interface Command {
  readonly header: CommandHeader;
  readonly fingerprint: string;
  readonly body: CommandBody;
}

/** The registration that occupies an instance id, or did until another one replaced it. */
export interface Holder {
  readonly namespace: string;
  readonly instanceId: string;
  readonly serviceName: string;
  readonly host: string;
  readonly port: number;
  readonly generation: Revision;
}

/** The existing instances whose ids a registration took over. */
export interface Replaced {
  readonly count: number;
  /**
   * Only the first MAX_REPLACED_REPORTED instances are listed, because results stay in the
   * deduplication table.
   */
  readonly reported: readonly Holder[];
}

/** A service that a command would leave without traffic. */
export interface EmptiedService {
  readonly namespace: string;
  readonly name: string;
  /** The first of the instances that get its traffic, and the number of all of them. */
  readonly instanceIds: readonly string[];
  readonly count: number;
}

/**
 * The result of applying a command. Rejections are results too: they are stored under the
 * request_id and returned to retries.
 */
export type ApplyResult =
  | {
      readonly kind: 'registered';
      readonly revision: Revision;
      readonly generations: readonly Revision[];
      /**
       * Replaced instances that had another service or address. Absent if there are none or the
       * command level is 1.
       */
      readonly replaced?: Replaced;
    }
  /** `ifAbsent` failed (since level 2), or another service has the id (since level 23). */
  | { readonly kind: 'taken'; readonly revision: Revision; readonly holder: Holder }
  | { readonly kind: 'deregistered'; readonly revision: Revision; readonly existed: boolean }
  | { readonly kind: 'statusSet'; readonly revision: Revision }
  | { readonly kind: 'expired'; readonly revision: Revision; readonly count: number }
  /**
   * For `recordChecks`, `markMissedTtl` and `setAgentMaintenance`, `count` is the number of changed
   * instances. For `allocateVirtualAddresses`, it is the number of services that got an address.
   * Since level 3.
   */
  | { readonly kind: 'updated'; readonly revision: Revision; readonly count: number }
  | { readonly kind: 'notFound'; readonly revision: Revision }
  | {
      readonly kind: 'generationNotCurrent';
      readonly revision: Revision;
      readonly current: Revision;
    }
  /** The command was rejected, because the service is protected. Since level 20. */
  | { readonly kind: 'wouldEmpty'; readonly revision: Revision; readonly service: EmptiedService }
  | { readonly kind: 'requestIdReused'; readonly revision: Revision }
  /**
   * For `setAgentMaintenance`, too many agents are in maintenance mode. For `retireService`, the
   * limit is 0.
   */
  /** With `namespace`, the limit is that namespace's share. */
  | {
      readonly kind: 'tooManyInstances';
      readonly revision: Revision;
      readonly limit: number;
      readonly namespace?: string;
    }
  /** A grant was created or changed. This result and all below require level 6. */
  | { readonly kind: 'granted'; readonly revision: Revision }
  | { readonly kind: 'revoked'; readonly revision: Revision; readonly existed: boolean }
  | { readonly kind: 'notGranted'; readonly revision: Revision; readonly why: GrantRejection }
  /** The client presented no grant, or one that no longer exists. */
  | { readonly kind: 'unknownCaller'; readonly revision: Revision }
  /** The grant lacks `permission` on `resource`, such as `payments/web`. */
  | {
      readonly kind: 'denied';
      readonly revision: Revision;
      readonly permission: Permission;
      readonly resource: string;
    }
  /**
   * A definition was put or deleted. Since level 11. `version` is 0 if there was no definition to
   * delete.
   */
  | {
      readonly kind: 'definitionWritten';
      readonly revision: Revision;
      readonly version: number;
      readonly status: DefinitionStatus;
    }
  /**
   * A put or delete was rejected. `why` is `version` if `ifVersion` failed and `exists` if
   * `ifAbsent` failed. Otherwise it names the exceeded limit: the number of `definitions` or
   * their `size`, the instances that one definition may copy or reweight (`members`), or the total
   * for all definitions (`capacity`). The field `version` is the current version, or 0.
   */
  | {
      readonly kind: 'definitionRejected';
      readonly revision: Revision;
      readonly why: 'version' | 'exists' | 'definitions' | 'members' | 'capacity' | 'size';
      readonly version: number;
    };
