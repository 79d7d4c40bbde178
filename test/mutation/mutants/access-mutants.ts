// Access control mutants: a leak in each API, and permissions that outlive their grant.
import { guarded, inArea, patch, type Mutant, tests } from '../mutant.ts';

const access = inArea('access');
const tenants = tests('unit/api/tenants.thorough.test.ts');
const grants = tests('unit/core/registry/state/grants.test.ts');
const retries = tests('unit/core/registry/commands/retries.thorough.test.ts');
const streams = tests('unit/api/grpc/access.thorough.test.ts');

export const accessMutants: readonly Mutant[] = [
  access(
    'ListInstances ignores the visible scope',
    tenants,
    'api/handlers/lists.ts',
    '{ view: grant?.view, ...selector },',
    '{ ...selector, view: undefined },',
  ),
  access(
    'ListServices ignores the visible scope',
    tenants,
    'api/handlers/lists.ts',
    'queries.services(namespace, position, pageSize, view)',
    'queries.services(namespace, position, pageSize)',
  ),
  access(
    'GetInstance ignores the visible scope',
    tenants,
    'core/registry/visible-registry.ts',
    'return record && canSeeInstance(view, record) ? record : undefined;',
    'return record;',
  ),
  access(
    'a watch ignores the visible scope',
    tenants,
    'api/handlers/watches.ts',
    'selector: { ...selector, view },',
    'selector: { ...selector, view: view && undefined },',
  ),
  access(
    'the journal ignores the visible scope',
    tests('unit/core/node/history/history.thorough.test.ts'),
    'core/node/history/history.ts',
    '    canSee(view, entry.namespace, service);\n  return',
    '    canSee(view && undefined, entry.namespace, service);\n  return',
  ),
  access(
    'a node reads hidden changes for a prefix rule',
    tests('unit/api/hidden-work.isolated.test.ts'),
    'core/node/history/journal-services.ts',
    'if (!hasPrefixes && !this.#registry.journal.hasMoves()) return undefined;',
    'if (hasPrefixes || !this.#registry.journal.hasMoves()) return undefined;',
  ),
  access(
    'a retried call rotates a token that was already issued',
    streams,
    'api/handlers/grants.ts',
    "const command = { kind: 'makeGrant', credential, ...fields, requestId: '' } as const;",
    "const command = { kind: 'makeGrant', credential, ...fields, requestId } as const;",
    patch(
      'api/handlers/grants.ts',
      'const call = { requestId, fingerprint: fingerprintOf(stable) };',
      "const call = { requestId: '', fingerprint: fingerprintOf(stable) };",
    ),
  ),
  access(
    'a heartbeat reveals that a hidden instance exists',
    tenants,
    'core/node/leases/heartbeat-rounds.ts',
    "return grants.allow(grant, 'register', namespace, resource) ? slot : undefined;",
    "return grants.allow(grant, 'register', namespace, resource) ? slot : slot;",
  ),
  access(
    'DNS resolves names that are hidden from the client',
    tenants,
    'integrations/dns/resolver.ts',
    "return hasHiddenChildren(qname, view) ? NODATA : 'denied';",
    'return undefined;',
  ),
  access(
    'the HTTP API serves metrics without authorization',
    tenants,
    'api/http/prometheus-service.ts',
    'await authorizeStats(context, call.caller);',
    'await authorizeStats(context, call.caller).catch(() => undefined);',
  ),
  access(
    'a backup-only grant is accepted by every call',
    tests('unit/api/backup-grant.thorough.test.ts'),
    'api/auth/principal.ts',
    'if (!mayRead(grant) && caller.acceptsBackupOnly !== true) {',
    'if (!mayRead(grant) && caller.acceptsBackupOnly === false) {',
  ),
  access(
    'a deregistration reveals that a hidden instance exists',
    grants,
    'core/registry/commands/instance-commands.ts',
    '? notRegistered(state)',
    "? { kind: 'deregistered', revision: state.revision, existed: true }",
  ),
  access(
    'a registration takes over the id of a forbidden service',
    grants,
    'core/registry/commands/register-commands.ts',
    "if (existing === undefined || allows(grant, 'register', namespace, resourceOf(existing))) {",
    "if (existing === undefined || allows(grant, 'register', namespace, serviceName)) {",
  ),
  access(
    'a request_id used by another principal is revealed',
    [tenants, grants],
    'core/registry/commands/retries.ts',
    "if (isSameGrant) return { kind: 'requestIdReused', revision: state.revision };",
    "return { kind: 'requestIdReused', revision: state.revision };",
  ),
  access(
    'a previously denied write is applied once per token that retries it',
    retries,
    'core/registry/commands/retries.ts',
    'if (hasFingerprintKeys && tookEffect(state, result))',
    'if (!hasFingerprintKeys && tookEffect(state, result))',
  ),
  access(
    'a retry by another principal reveals the outcome',
    retries,
    'core/registry/commands/retries.ts',
    'if (grant !== undefined && specOf(body).canSeeResult?.(grant, body, first.serviceName)) {',
    'if (grant !== undefined) {',
  ),
  access(
    'a stream keeps its initial permissions',
    [streams, guarded],
    'api/auth/stream-reauthorization.ts',
    'const unsubscribe = node.onGrantsChange(check);',
    'const unsubscribe = node.onGrantsChange(() => undefined);',
  ),
  access(
    'a write through a lagging node uses a revoked grant',
    guarded,
    'core/registry/state/grants.ts',
    '  grants.byNumber.delete(number);\n',
    '',
  ),
  access(
    'the leader authorizes heartbeats with stale permissions',
    guarded,
    'core/node/leases/heartbeat-rounds.ts',
    "return grants.allow(grant, 'register', namespace, resource) ? slot : undefined;",
    `const before = stale.get(this) ?? {};
    stale.set(this, before);
    const isAllowed = grants.allow(grant, 'register', namespace, resource);
    return (before[[grant, resource].join()] ??= isAllowed) ? slot : undefined;`,
    patch(
      'core/node/leases/heartbeat-rounds.ts',
      'const NONE: LeaseHandle = -1;',
      'const NONE: LeaseHandle = -1;\nconst stale = new WeakMap<object, Record<string, boolean>>();',
    ),
  ),
  access(
    'a watch outlives its grant',
    guarded,
    'api/auth/stream-reauthorization.ts',
    '    listener.onLost(error);\n',
    '',
  ),
  access(
    'a snapshot has only the first rule of a grant',
    guarded,
    'core/registry/codec/grant-codec.ts',
    'storedGrant.store(grant)',
    'storedGrant.store({ ...grant, rules: grant.rules.slice(0, 1) })',
  ),
  access(
    'streams are not re-authorized after a snapshot',
    tests('unit/api/revoked-streams.thorough.test.ts'),
    'core/registry/registry.ts',
    'state.grants.changes += grants.changes + 1;',
    'state.grants.changes = grants.changes;',
  ),
  access(
    'a node that starts without state allows unauthorized membership changes',
    guarded,
    'api/auth/cluster-access.ts',
    '  await node.read({ ...LINEARIZABLE, ...caller.shortWaitOptions });\n',
    '',
  ),
  access(
    'a node that starts without state rejects valid tokens',
    guarded,
    'api/auth/principal.ts',
    "if (result.kind !== 'unknownCaller') return outcome;",
    "if (result.kind !== 'registered') return outcome;",
  ),
];
