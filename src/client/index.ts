// The client's exports for the rest of Rollcall. It depends on schema/, not on server code.
export type { InstancesInUse } from './core/watch/acknowledger.ts';
export { runBounded } from './core/calls/bounded-concurrency.ts';
export { CacheFile, type CacheSource, isDenied } from './cache/cache-file.ts';
export { takeBackup } from './core/calls/backup.ts';
export type { ServiceCaller } from './adapters/caller.ts';
export { isIdempotent, isUnavailable } from './adapters/attempts.ts';
export type { Instance } from './discovery/instance.ts';
export type { Picked } from './balancer/picked.ts';
export { type PolicyName, policyNames } from './balancer/policies.ts';
export { ClientError } from './core/errors/client-error.ts';
export {
  type DefinitionUpdate,
  findDefinition,
  updateDefinition,
  type UpdateResult,
} from './core/calls/definitions.ts';
export { awaitDrain, type DrainResult, pendingWatchers } from './core/calls/drain.ts';
export { parseEndpointOrder, randomSpread } from './core/connection/endpoint-list.ts';
export { watchGrantExpiry, expiringSoon } from './core/grant-expiry.ts';
export { allGrants, ownGrant } from './core/calls/grants.ts';
export { createRegistryApi } from './core/registry-api.ts';
export { Outage } from './core/outage.ts';
export { NoInstanceError } from './core/errors/no-instance-error.ts';
export { validNamespace, validService } from './core/options/names.ts';
export { advertisedHost, routeTo } from './registration/advertised-host.ts';
export { Registrar, type RegistrarEvent } from './registration/registrar.ts';
export { register, type RegisterResult, type InstanceSpec } from './registration/registration.ts';
export { type CallContext, RegistryClient } from './core/registry-client.ts';
export { Rollcall } from './rollcall.ts';
export type { ClientRuntime } from './core/runtime.ts';
export { mergeErrors } from './core/errors/merge-errors.ts';
export { isLiteralToken, TokenSource } from './core/connection/token-source.ts';
export { fetchAllPages } from './core/calls/pagination.ts';
export { watch } from './core/watch/watch.ts';
export { hasRules } from '../shared/model/routing/definition-rules.ts';
export { clientHeader } from './core/options/client-name.ts';
export { uptimeMs } from './core/process.ts';
export { runCandidate } from './election/candidate.ts';
export { ElectionView } from './election/election-view.ts';
export type { Failure, Tenure } from './election/holder.ts';
export { isConflict, isExpired, Lease } from './election/lease.ts';
