// The simulated token administrator. It creates, changes and revokes grants one at a time, during
// client traffic and faults, and retries until the outcome is known.
import { AccessError } from '../../../src/api/auth/access-error.ts';
import type { CallContext, Caller } from '../../../src/api/auth/caller.ts';
import {
  bootstrap,
  changeGrant,
  createGrant,
  type GrantResponse,
  revokeGrant,
} from '../../../src/api/handlers/grants.ts';
import type { Random } from '../../../src/shared/lib/random.ts';
import { RegistryError } from '../../../src/shared/model/protocol/registry-error.ts';
import type { PermissionRecord } from '../../support/checkers/access-checker.ts';
import {
  type AccessAction,
  TENANT_SERVICES,
  policies,
  type PolicyName,
  NO_TOKEN_CLIENT,
} from '../plan/access-plan.ts';
import { type ClientCredentials, callerOf, type Guard, sentinelOf } from './guard.ts';
import { anyMachine, type ClientContext, Session } from './session.ts';
import { write } from './writer.ts';

type Change = Extract<AccessAction, { readonly kind: 'close' | 'grant' | 'revoke' }>;

/** Longer than a change waits for unavailable members. */
const ATTEMPT_MS = 1800;
const RETRY_MS = 100;
const TRIES = 5;
const LONG_TTL_MS = 3_600_000;
const NO_RIGHTS: readonly string[] = [];
const TOKEN = { proof: 1, networks: [], expiresInMs: 0 };
/** Every attempt gets the same token, even one that arrives late. */
const idempotent = (requestId: string) => ({
  requestId,
  secret: `${requestId} and what nobody guesses`.padEnd(40),
});

interface Completed<T> {
  readonly value: T;
  readonly returnedAtMs: number;
}

export class GrantAdmin {
  readonly #env: ClientContext;
  readonly #guard: Guard;
  #token = '';
  #isBusy = false;
  #created = 0;
  readonly #revoked = new Set<string>();

  constructor(env: ClientContext, guard: Guard) {
    this.#env = env;
    this.#guard = guard;
  }

  /** `mark` must be unique. */
  async perform(random: Random, change: Change, mark: string): Promise<void> {
    const isEnabled = Number.isFinite(this.#guard.enabled.sinceMs);
    if (this.#isBusy || isEnabled === (change.kind === 'close')) return;
    this.#isBusy = true;
    if (change.kind === 'close') await this.#enable(random, mark);
    else if (change.kind === 'revoke') await this.#revoke(random, change.tenant, mark);
    else await this.#grant(random, change.tenant, change.policy, mark);
    this.#isBusy = false;
  }

  /**
   * Follows the manual: issue tokens to existing clients first, then create the bootstrap token,
   * which enables access control.
   */
  async #enable(random: Random, mark: string): Promise<void> {
    const { credentials, rights, sentinels } = this.#guard;
    const { allow, may } = policies.everything;
    const all = { name: 'callers', allow, ...idempotent(`${mark}-callers`), ...TOKEN };
    const invokedAtMs = this.#env.timeline.nowMs;
    const callers = await this.#call(random, (context, caller) =>
      createGrant(context, all, caller),
    );
    if (callers === undefined) return;
    credentials.set('', { grant: 'callers', token: callers.value.token });
    rights.push(recordOf('callers', may, invokedAtMs, callers, callers.value.revision));
    const first = { ...idempotent(`${mark}-first`), proof: '' };
    const begunAtMs = this.#env.timeline.nowMs;
    const enabled = await this.#call(random, (context, caller) =>
      bootstrap(context, first, caller),
    );
    if (enabled === undefined) return;
    this.#token = enabled.value.token;
    const { revision } = enabled.value;
    rights.push(recordOf(NO_TOKEN_CLIENT, NO_RIGHTS, begunAtMs, enabled, revision));
    this.#guard.enabled = { sinceMs: enabled.returnedAtMs, at: revision };
    const { records, stopping } = this.#env;
    const session = new Session('keys');
    for (const service of TENANT_SERVICES) {
      const ids = [sentinelOf(service)];
      // A small cluster may have reached its instance limit.
      for (let attempt = 0; attempt < TRIES && !sentinels.has(service) && !stopping(); attempt++) {
        const job = { session, random, mark: `${mark}${service === 'orders' ? 1 : 2}${attempt}` };
        const common = { ttlMs: LONG_TTL_MS, generation: 'any', retries: true } as const;
        await write(this.#env, job, { kind: 'register', ids, service, ...common });
        const record = records.writes.findLast((one) => one.mark === job.mark);
        if (record?.outcome === 'acknowledged') sentinels.set(service, record.revision);
      }
    }
  }

  async #grant(random: Random, tenant: string, policy: PolicyName, mark: string): Promise<void> {
    const { credentials, rights } = this.#guard;
    const { allow, may } = policies[policy];
    const known = this.#activeGrant(tenant);
    const invokedAtMs = this.#env.timeline.nowMs;
    const request = { name: tenant, allow, ...idempotent(mark), ...TOKEN };
    const grant = known?.grant ?? `${tenant}#${++this.#created}`;
    const change = known === undefined ? createGrant : changeGrant;
    const granted = await this.#call<GrantResponse>(random, (context, caller) =>
      change(context, request, caller),
    );
    this.#env.trace('keys', `${grant} is ${policy}: ${granted?.value.revision ?? 'unknown'}`);
    rights.push(recordOf(grant, may, invokedAtMs, granted, granted?.value.revision));
    if (granted === undefined) return;
    this.#env.coverage.count('grantsGiven');
    if (known === undefined) credentials.set(tenant, { grant, token: granted.value.token });
  }

  /** The tenant keeps using the revoked token until it gets a new one. */
  async #revoke(random: Random, tenant: string, mark: string): Promise<void> {
    const { rights } = this.#guard;
    const known = this.#activeGrant(tenant);
    if (known === undefined) return;
    const invokedAtMs = this.#env.timeline.nowMs;
    const request = { name: tenant, requestId: mark };
    const revoked = await this.#call(random, (context, caller) =>
      revokeGrant(context, request, caller),
    );
    this.#env.trace('keys', `${known.grant} is revoked: ${revoked?.value.revision ?? 'unknown'}`);
    rights.push(recordOf(known.grant, NO_RIGHTS, invokedAtMs, revoked, revoked?.value.revision));
    this.#revoked.add(known.grant);
    if (revoked !== undefined) this.#env.coverage.count('grantsEnded');
  }

  #activeGrant(tenant: string): ClientCredentials | undefined {
    const current = this.#guard.credentials.get(tenant);
    return current === undefined || this.#revoked.has(current.grant) ? undefined : current;
  }

  /** Returns undefined if the outcome is unknown. */
  async #call<T>(
    random: Random,
    run: (context: CallContext, caller: Caller) => Promise<T>,
  ): Promise<Completed<T> | undefined> {
    const { api, timeline, stopping, fail } = this.#env;
    while (!stopping()) {
      const reply = await api.call(anyMachine(this.#env, random), ATTEMPT_MS, (node) =>
        run(this.#guard.contextOf(node), callerOf(this.#token)).catch((error: unknown) => {
          if (!(error instanceof AccessError)) throw error;
          fail('G20', `the operator was denied: ${error.message}`);
          throw new RegistryError('failedPrecondition', error.message);
        }),
      );
      if (reply.kind === 'value') return { value: reply.value, returnedAtMs: timeline.nowMs };
      this.#env.trace('keys', reply.kind === 'refused' ? reply.error.message : reply.kind);
      await timeline.sleep(RETRY_MS, undefined, 'grant admin waits');
    }
    return undefined;
  }
}

const recordOf = (
  grant: string,
  may: readonly string[],
  invokedAtMs: number,
  completed: { readonly returnedAtMs: number } | undefined,
  revision = 0,
): PermissionRecord => ({
  grant,
  may,
  invokedAtMs,
  returnedAtMs: completed?.returnedAtMs ?? Number.POSITIVE_INFINITY,
  outcome: completed === undefined ? 'unknown' : 'acknowledged',
  revision,
});
