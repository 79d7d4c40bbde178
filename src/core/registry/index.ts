// Public API of the replicated state machine. apply(command) returns a result and changes, and is
// pure: no clock, I/O or randomness.
export type * from './command.ts';
export type * from './contract.ts';
export { AGENT_BATCH } from './agents/agents.ts';
export { isExpiredNode } from './agents/stored-nodes.ts';
export {
  CHECK_STATUS_BY_NUMBER,
  EMPTY_GRPC_TARGET,
  EMPTY_HTTP_TARGET,
} from '../../shared/model/instance/stored-check.ts';
export { summarizeBody, requireKnownLevel } from './command-level.ts';
export {
  commandBodyCodec,
  decodeCommand,
  encodeCommand,
  fingerprintOf,
} from './codec/command-codec.ts';
export { registerItems, requiredLevel, specOf } from './commands/command-table.ts';
export { isDnsRule, resourceOf, type Rule, type RuleScope } from './access/access-rule.ts';
export { losesAccess, removedRules, scopesWith } from './access/narrowing.ts';
export {
  apiViewOf,
  allows,
  allowsAllOf,
  dnsViewOf,
  type Grant,
  isDnsOnly,
  mayRead,
  isExpired,
  isOperator,
  type Credential,
} from './access/grant.ts';
export type { GrantChange } from './codec/grant-change-codec.ts';
export {
  ACCESS_CONTROL_ENABLED_KEY,
  type GrantFields,
  grantKey,
  loadGrant,
  storeGrant,
} from './codec/grant-codec.ts';
export { type DefinitionChange, encodeDefinition } from './codec/definition-codec.ts';
export {
  type Definition,
  type DefinitionStatus,
  type PortMap,
  type Protection,
  type Subset,
  withEffectivePolicy,
} from './definitions/definition.ts';
export { MAX_RULES_BYTES, maxDefinitions } from './definitions/capacity.ts';
export { MAX_MEMBERS_PER_DEFINITION } from './definitions/legacy/members.ts';
export type { DefinitionTable, VersionedDefinition } from './definitions/definition-table.ts';
export { isLastResort } from './catalog.ts';
export { ownStatus, recordCondition } from './health/status.ts';
export { addressOwnerOf } from './codec/address-owner.ts';
export { addressResultOf, hasAgent, hasLostAddress } from './health/address-check.ts';
export { findReportedCheck } from './health/health.ts';
export {
  awaitsHeartbeat,
  candidateOf,
  failureOf,
  hasMissedTtl,
  isFailingAtSource,
  type RemovalTimeout,
  removalTimeOf,
  removalTimeoutOf,
  stateOf,
} from './health/instance-state.ts';
export { CANDIDATE_PROBE, isAtOwnAddress } from './protection/evidence.ts';
export { heartbeatInterval, sharedInterval } from './heartbeat-interval.ts';
export {
  type DecodedInstance,
  decodeEndpoint,
  decodeInstance,
  decodeWithoutMetadata,
  encodeBody,
  type EndpointFields,
  withLastHeartbeat,
} from './codec/instance-codec.ts';
export { lifecycleOfStatus, parseInstance } from './commands/register-item.ts';
export { withValidText } from './codec/valid-text.ts';
export { BLOCK_CHANGES } from './journal/journal.ts';
export { instanceBefore, type JournalEntry, loadBlockEntries } from './codec/journal-codec.ts';
export { createRegistry, type Registry, registryDefaults } from './registry.ts';
export { createRegistryLoader } from './registry-loader.ts';
export { resultCodec } from './codec/result-codec.ts';
export {
  canonicalSelector,
  selectAll,
  matches,
  type Selector,
  STATUSES,
} from './selector.ts';
export { isInScope, UndoOverlay, type PinnedRevision, type PinScope } from './pinned-revision.ts';
export {
  type Hash64,
  hashRecord,
  stateHasher,
  type StateHasher,
  type MetaWithoutHash,
} from './state-hash.ts';
export { redact, secretScope, visibleBody } from './access/redaction.ts';
export { type VisibleRegistry, visibleRegistry } from './access/visible-registry.ts';
export {
  type PresentedCredentials,
  type Authentication,
  resolveGrant,
} from './access/authentication.ts';
export type * from './types.ts';
export {
  canSee,
  canSeeInstance,
  canSeeAllIn,
  canSeeAnyIn,
  type View,
  viewOf as viewOfScopes,
} from './access/view.ts';
export { isKnownService, mayLookUp } from './lookup-scope.ts';
export type { ServiceCount, ServiceCounts } from './service-counts.ts';
export { noSuchInstance, noSuchInstanceAt, rejectionError } from './rejection-error.ts';
export type * from './access/grant-command.ts';
export { manages, MAX_ISSUED_RULES } from './access/delegation.ts';
export { MAX_PREVIOUS_TOKENS, overlapEndMs, usesPreviousToken } from './access/rotation.ts';
export { derivedGrants } from './access/leak.ts';
export { type LimitUse, WARNING_FRACTION } from './limit-use.ts';
export { reservesShares } from './shares.ts';
export {
  isElectionLease,
  isOutsiderRecord,
  isStandbyRecord,
  restartTimeoutOfRecord,
} from './codec/body-scan.ts';
