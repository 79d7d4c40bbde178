// Public API of the replicated state machine. apply(command) returns a result and changes, and is
// pure: no clock, I/O or randomness.
export type * from './model/command.ts';
export type * from './catalog/contract.ts';
export { AGENT_BATCH } from './agents/agents.ts';
export { isExpiredNode } from './agents/stored-nodes.ts';
export {
  CHECK_STATUS_BY_NUMBER,
  EMPTY_GRPC_TARGET,
  EMPTY_HTTP_TARGET,
} from '../../shared/model/instance/stored-check.ts';
export { summarizeBody, requireKnownLevel } from './model/command-level.ts';
export {
  commandBodyCodec,
  decodeCommand,
  encodeCommand,
  fingerprintOf,
} from './commands/command-codec.ts';
export { registerItems, requiredLevel, specOf } from './commands/command-table.ts';
export { isDnsRule, resourceOf, type Rule, type RuleScope } from './model/access-rule.ts';
export { losesAccess, removedRules, scopesWith } from './model/narrowing.ts';
export {
  allows,
  allowsAllOf,
  dnsViewOf,
  type Grant,
  isDnsOnly,
  mayRead,
  isExpired,
  isOperator,
  type Credential,
} from './model/grant.ts';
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
  withoutRules,
} from './model/definition.ts';
export { MAX_RULES_BYTES, maxDefinitions } from './routing/capacity.ts';
export { MAX_MEMBERS_PER_DEFINITION } from './definitions/legacy/members.ts';
export type { DefinitionTable, VersionedDefinition } from './queries/definition-table.ts';
export { isLastResort } from './catalog/catalog.ts';
export { ownStatus, recordCondition } from './instance/status.ts';
export { addressOwnerOf } from './instance/address-owner.ts';
export { addressResultOf, hasAgent, hasLostAddress } from './instance/address-check.ts';
export { findReportedCheck } from './health/health.ts';
export {
  awaitsHeartbeat,
  candidateOf,
  failureOf,
  hasCrashed,
  hasMissedTtl,
  isFailingAtSource,
  type RemovalTimeout,
  removalTimeOf,
  removalTimeoutOf,
  stateOf,
} from './instance/instance-state.ts';
export { afterConnectionChange, CANDIDATE_PROBE, CONNECTION_CHANGE } from './health/evidence.ts';
export { heartbeatInterval, sharedInterval } from './instance/heartbeat-interval.ts';
export {
  type DecodedInstance,
  decodeEndpoint,
  decodeInstance,
  decodeOrigin,
  decodeWithoutMetadata,
  encodeBody,
  type EndpointFields,
  withLastHeartbeat,
} from './instance/instance-codec.ts';
export { lifecycleOfStatus, parseInstance } from './commands/register-item.ts';
export { withValidText } from './instance/valid-text.ts';
export { BLOCK_CHANGES } from './state/journal.ts';
export {
  instanceBefore,
  instanceHash,
  type JournalEntry,
  loadBlockEntries,
} from './codec/journal-codec.ts';
export { machineNamesOf } from './instance/machine-names.ts';
export { cursorFrom, insert, sortedList } from './catalog/sorted-list.ts';
export { createRegistry, type Registry, registryDefaults } from './registry.ts';
export { createRegistryLoader } from './registry-loader.ts';
export { resultCodec } from './codec/result-codec.ts';
export {
  canonicalSelector,
  selectAll,
  matches,
  type Selector,
  STATUSES,
} from './model/selector.ts';
export {
  isInScope,
  UndoOverlay,
  type PinnedRevision,
  type PinScope,
} from './catalog/pinned-revision.ts';
export {
  type Hash64,
  hashRecord,
  stateHasher,
  type StateHasher,
  type MetaWithoutHash,
} from './model/state-hash.ts';
export { redact, secretScope, visibleBody } from './access/redaction.ts';
export { type VisibleRegistry, visibleRegistry } from './visible-registry.ts';
export {
  type PresentedCredentials,
  type Authentication,
  resolveGrant,
} from './access/authentication.ts';
export type * from './instance/types.ts';
export {
  canSee,
  canSeeInstance,
  canSeeAllIn,
  canSeeAnyIn,
  type View,
  viewOf as viewOfScopes,
} from './model/view.ts';
export { isKnownService, mayLookUp } from './lookup-scope.ts';
export type { ServiceCount, ServiceCounts } from './queries/service-counts.ts';
export { noSuchInstance, noSuchInstanceAt, rejectionError } from './model/rejection-error.ts';
export type * from './model/grant-command.ts';
export { manages, MAX_ISSUED_RULES } from './access/delegation.ts';
export { MAX_PREVIOUS_TOKENS, overlapEndMs, usesPreviousToken } from './model/rotation.ts';
export { derivedGrants } from './access/leak.ts';
export { type LimitUse, WARNING_FRACTION } from './queries/limit-use.ts';
export { reservesShares } from './model/shares.ts';
export {
  isElectionLease,
  isOutsiderRecord,
  isStandbyRecord,
  restartMetadataOf,
} from './instance/body-scan.ts';
