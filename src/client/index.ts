// The client's exports for the rest of Rollcall. It depends on schema/, not on server code.
export type { InstancesInUse } from './core/acknowledger.ts';
export { runBounded } from './core/bounded-concurrency.ts';
export { CacheFile, type CacheSource, isDenied } from './cache/cache-file.ts';
export { takeBackup } from './core/backup.ts';
export type { ServiceCaller } from './adapters/caller.ts';
export { isIdempotent, isUnavailable } from './adapters/attempts.ts';
export type { Instance } from './discovery/instance.ts';
export type { Picked } from './balancer/picked.ts';
export { type PolicyName, policyNames } from './balancer/policies.ts';
export { ClientError } from './core/client-error.ts';
export {
  type DefinitionUpdate,
  findDefinition,
  updateDefinition,
  type UpdateResult,
} from './core/definitions.ts';
export { awaitDrain, type DrainResult, pendingWatchers } from './core/drain.ts';
export { parseEndpointOrder, randomSpread } from './core/endpoint-list.ts';
export { watchGrantExpiry, expiringSoon } from './core/grant-expiry.ts';
export { allGrants, ownGrant } from './core/grants.ts';
export { createRegistryApi } from './core/registry-api.ts';
export { Outage } from './core/outage.ts';
export { NoInstanceError } from './core/no-instance-error.ts';
export { validNamespace, validService } from './core/names.ts';
export { advertisedHost, routeTo } from './registration/advertised-host.ts';
export { Registrar, type RegistrarEvent } from './registration/registrar.ts';
export { register, type RegisterResult, type InstanceSpec } from './registration/registration.ts';
export { type CallContext, RegistryClient } from './core/registry-client.ts';
export { Rollcall } from './rollcall.ts';
export type { ClientRuntime } from './core/runtime.ts';
export { mergeErrors } from './core/merge-errors.ts';
export { isLiteralToken, TokenSource } from './core/token-source.ts';
export { fetchAllPages } from './core/pagination.ts';
export { watch } from './core/watch.ts';
export { hasRules } from '../shared/model/definition-rules.ts';
export { clientHeader } from './core/client-name.ts';
export { uptimeMs } from './core/process.ts';
export { runCandidate } from './election/candidate.ts';
export { ElectionView } from './election/election-view.ts';
export type { Failure, Tenure } from './election/holder.ts';
export { isConflict, isExpired, Lease } from './election/lease.ts';
