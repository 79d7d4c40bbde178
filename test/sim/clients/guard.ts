// Access control for the simulated clients. Calls pass through the authorization shared by all APIs
// with the client's current token, and each outcome is recorded for the permissions checker.
import { sharedNamesGuard } from '../../../src/integrations/consul/api/shared-names.ts';
import { defaultRead } from '../../../src/api/validation/request-types.ts';
import { AccessError } from '../../../src/api/auth/access-error.ts';
import { authorizeMemberChange } from '../../../src/api/auth/cluster-access.ts';
import type { CallContext, Caller } from '../../../src/api/auth/caller.ts';
import { submitAsClient, authorizeRead, viewOf } from '../../../src/api/auth/principal.ts';
import { heartbeat } from '../../../src/api/handlers/heartbeats.ts';
import { openWatch } from '../../../src/api/handlers/watches.ts';
import { revision } from '../../../src/shared/lib/ids.ts';
import type { Random } from '../../../src/shared/lib/random.ts';
import { RegistryError } from '../../../src/shared/model/protocol/registry-error.ts';
import type { Beat } from '../../../src/core/ports/peer-protocol.ts';
import type {
  Consistency,
  HeartbeatResult,
  RegistryNode,
} from '../../../src/core/ports/registry-node.ts';
import type { WatchCursor, WatchOpenOptions } from '../../../src/core/ports/watch-hub.ts';
import type { ApplyResult, CommandBody } from '../../../src/core/registry/index.ts';
import { callerWith } from '../../support/caller-with.ts';
import {
  type GrantUse,
  AUTHENTICATED,
  type PermissionRecord,
} from '../../support/checkers/access-checker.ts';
import { defaultLimits } from '../../support/default-limits.ts';
import { selectorOf } from '../../unit/core/registry/fixtures.ts';
import { OPERATE, TENANT_SERVICES, NO_TOKEN_CLIENT, TENANTS } from '../plan/access-plan.ts';
import { clockOf } from '../machines/boot.ts';
import type { Coverage } from '../coverage.ts';
import type { Timeline } from '../timeline.ts';
import { observedPermissions } from './observed-permissions.ts';
import { UnreadResponses } from '../../../src/api/listener/unread-responses.ts';
import { ConnectionLimit } from '../../../src/api/listener/connection-limit.ts';

/**
 * A client's credentials, and the checker's name for the grant. A recreated grant gets a new name.
 */
export interface ClientCredentials {
  readonly grant: string;
  readonly token: string;
}

interface GuardEnv {
  readonly timeline: Timeline;
  readonly coverage: Coverage;
  readonly random: Random;
}

const ANONYMOUS: ClientCredentials = { grant: NO_TOKEN_CLIENT, token: '' };
const EVERYTHING = selectorOf();

export class Guard {
  readonly rights: PermissionRecord[] = [];
  readonly uses: GrantUse[] = [];
  /** By client. Clients other than tenants share one that permits everything. */
  readonly credentials = new Map<string, ClientCredentials>();
  /** For each service, the revision from which it has an instance that is never removed. */
  readonly sentinels = new Map<string, number>();
  /** The time and revision from which unauthenticated clients must be rejected. */
  enabled = { sinceMs: Number.POSITIVE_INFINITY, at: 0 };
  readonly #env: GuardEnv;
  /** When each request_id first arrived, and with which token. */
  readonly #firstAttempts = new Map<
    string,
    { readonly identity: ClientCredentials; readonly atMs: number }
  >();

  constructor(env: GuardEnv) {
    this.#env = env;
  }

  credentialsOf(client: string): ClientCredentials {
    return this.credentials.get(this.isRestricted(client) ? client : '') ?? ANONYMOUS;
  }

  /** Whether some instances may be hidden from this client. */
  isRestricted(client: string): boolean {
    return client === NO_TOKEN_CLIENT || TENANTS.some((tenant) => tenant === client);
  }

  contextOf(node: RegistryNode): CallContext {
    const { random } = this.#env;
    return {
      node,
      clock: clockOf(node),
      limits: defaultLimits,
      connections: new ConnectionLimit(defaultLimits.connections),
      unread: new UnreadResponses(clockOf(node)),
      allowRemoteAdmin: true,
      registrationGuard: sharedNamesGuard,
      secrets: {
        random: (bytes) => Uint8Array.from({ length: bytes }, () => random.integer(0, 256)),
        bootstrapSecret: () => Promise.resolve(''),
      },
    };
  }

  /** Maps authentication failures to the results that the state machine would give. */
  async write(
    node: RegistryNode,
    client: string,
    body: CommandBody,
    requestId: string,
  ): Promise<ApplyResult> {
    const arrived = { identity: this.credentialsOf(client), atMs: this.#env.timeline.nowMs };
    // A retry with another token does not always get the first result.
    const first = this.#firstAttempts.get(requestId) ?? arrived;
    if (requestId !== '') this.#firstAttempts.set(requestId, first);
    const { grant, token } = first.identity;
    let result: ApplyResult;
    try {
      ({ result } = await submitAsClient(
        this.contextOf(node),
        { command: body, requestId },
        callerOf(token),
        (options) => node.writes.execute(body, options),
      ));
    } catch (error) {
      if (!(error instanceof AccessError)) throw error;
      result = { kind: 'unknownCaller', revision: revision(0) };
    }
    const observed = observedPermissions(body, result);
    this.#record({ grant, what: `${body.kind} ${requestId}`, fromMs: first.atMs, ...observed });
    return result;
  }

  async beat(node: RegistryNode, client: string, beat: Beat): Promise<HeartbeatResult> {
    const { grant, token } = this.credentialsOf(client);
    const use = { grant, what: `heartbeat of ${beat.instanceId}`, ...this.#now() };
    const hasSentinels = this.sentinels.size === TENANT_SERVICES.length;
    const { result } = await this.#authenticate(use, () =>
      heartbeat(this.contextOf(node), [beat], callerOf(token)),
    );
    const service = TENANT_SERVICES.find((one) => sentinelOf(one) === beat.instanceId);
    const rights = service === undefined || !hasSentinels ? [] : [`register ${service}`];
    const isAccepted = result.failures.length === 0;
    // A grant revoked in flight and one without permission both get "no such instance", so a
    // failure does not prove that the grant was valid.
    const allowed = isAccepted ? [AUTHENTICATED, ...rights] : [];
    this.#record({ ...use, allowed, denied: isAccepted ? [] : rights });
    return result;
  }

  async changeMembers(node: RegistryNode, client: string): Promise<void> {
    const { grant, token } = this.credentialsOf(client);
    const use = { grant, what: 'membership change', ...this.#now() };
    const change = { kind: 'transfer', nodeId: '' } as const;
    try {
      await authorizeMemberChange(this.contextOf(node), callerOf(token), change);
      this.#record({ ...use, allowed: [AUTHENTICATED, OPERATE], denied: [] });
    } catch (error) {
      if (!(error instanceof AccessError)) throw error;
      const isKnown = error.status === 'permission_denied';
      this.#record({
        ...use,
        allowed: isKnown ? [AUTHENTICATED] : [],
        denied: [isKnown ? OPERATE : AUTHENTICATED],
      });
    }
  }

  /** Lists everything that the client may see. */
  async list(node: RegistryNode, client: string, consistency: Consistency): Promise<void> {
    const { grant, token } = this.credentialsOf(client);
    const use = { grant, what: `${consistency} list`, ...this.#now() };
    const wanted = { consistency, minRevision: revision(0), maxStalenessMs: 0 };
    const { principal } = await this.#authenticate(use, () =>
      authorizeRead(this.contextOf(node), wanted, callerOf(token)),
    );
    const { registry } = node;
    const selector = { ...EVERYTHING, view: viewOf(principal) };
    const { records } = registry.list(selector, undefined, { count: 1000, bytes: 1 << 20 });
    const at = registry.revision;
    const observed = new Set(records.map(({ serviceName }) => serviceName));
    const fromMs = consistency === 'linearizable' ? use.fromMs : Number.NEGATIVE_INFINITY;
    this.#record(
      { ...use, ...this.observedReads(observed, at), fromMs, since: at, until: at },
      use.fromMs,
    );
  }

  /** Rejects with a RegistryError if the client is denied. */
  async watch(
    node: RegistryNode,
    client: string,
    resumeToken: string,
    reader: Pick<WatchOpenOptions, 'format' | 'sink'>,
  ): Promise<{ readonly grant: string; readonly cursor: WatchCursor | undefined }> {
    const { grant, token } = this.credentialsOf(client);
    const use = { grant, what: 'watch', ...this.#now() };
    const read = { ...defaultRead, consistency: 2 };
    const input = { selector: undefined, resumeToken, read, acknowledges: false } as const;
    const cursor = await this.#authenticate(use, () =>
      openWatch(
        this.contextOf(node),
        { ...input, acknowledge: revision(0) },
        callerOf(token),
        reader,
      ),
    );
    return { grant, cursor };
  }

  /** Infers read permissions from a response at revision `at` that includes these services. */
  observedReads(services: ReadonlySet<string>, at: number): Pick<GrantUse, 'allowed' | 'denied'> {
    const hidden = [...this.sentinels].filter(
      ([service, since]) => since <= at && !services.has(service),
    );
    return {
      allowed: [AUTHENTICATED, ...[...services].map((service) => `read ${service}`)],
      denied: hidden.map(([service]) => `read ${service}`),
    };
  }

  /** Whether access control is enabled at this revision. */
  isEnabledAt(at: number): boolean {
    return Number.isFinite(this.enabled.sinceMs) && at >= this.enabled.at;
  }

  async #authenticate<T>(
    use: Pick<GrantUse, 'grant' | 'what' | 'fromMs'>,
    run: () => Promise<T>,
  ): Promise<T> {
    try {
      return await run();
    } catch (error) {
      if (!(error instanceof AccessError)) throw error;
      this.#record({ ...use, allowed: [], denied: [AUTHENTICATED] });
      throw new RegistryError('failedPrecondition', error.message);
    }
  }

  #now(): Pick<GrantUse, 'fromMs'> {
    return { fromMs: this.#env.timeline.nowMs };
  }

  #record(use: Omit<GrantUse, 'toMs'>, begunMs = use.fromMs): void {
    const { timeline, coverage } = this.#env;
    // Before access control is enabled, everything is permitted.
    if (begunMs <= this.enabled.sinceMs || !this.isEnabledAt(use.until ?? Infinity)) return;
    coverage.count(use.denied.length > 0 ? 'rightsRefused' : 'rightsUsed');
    this.uses.push({ ...use, toMs: timeline.nowMs });
  }
}

export const sentinelOf = (service: string): string => (service === 'orders' ? 'l1' : 'l2');

export const callerOf = (token: string): Caller => ({
  ...callerWith(token),
  origin: () => ({ actor: '', from: '' }),
});
