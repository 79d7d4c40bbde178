// The consistency modes of Consul's reads, and the visible scope of the client that reads.
import { revision } from '../../../shared/lib/ids.ts';
import { RegistryError } from '../../../shared/model/protocol/registry-error.ts';
import type { Consistency as NodeConsistency } from '../../../core/ports/registry-node.ts';
import type { Grant, View } from '../../../core/registry/index.ts';
import { AccessError } from '../../../api/auth/access-error.ts';
import { readDenial } from '../../../api/auth/read-denial.ts';
import { principalOf } from '../../../api/auth/principal.ts';
import type { CallContext, Caller } from '../../../api/auth/caller.ts';
import { badRequest, consulError } from './errors.ts';
import type { Query } from './query.ts';

/** `leader`, the default, is linearizable but falls back to local state without a quorum. */
export type Consistency = 'leader' | 'consistent' | 'stale';

export function parseConsistency(query: Query): Consistency {
  if (!query.has('stale')) return query.has('consistent') ? 'consistent' : 'leader';
  if (query.has('consistent')) throw badRequest('Cannot specify ?stale with ?consistent');
  return 'stale';
}

/** What a client may read. Valid only in the event loop iteration that produced it. */
export interface Access {
  /** The name of the client's grant, if it has one. */
  readonly name?: string;
  readonly view: View | undefined;
  /** Unix time; 0 means never. */
  readonly expiresAtMs: number;
}

const NO_ACCESS: Access = { view: { scopes: [], key: '' }, expiresAtMs: 0 };
const FULL_ACCESS: Access = { view: undefined, expiresAtMs: 0 };

/**
 * A client without a token sees nothing. Throws AccessError for an invalid token, and if `query`
 * names a service that the client may not read.
 */
export function accessOf(
  context: CallContext,
  caller: Caller,
  query?: { readonly namespace: string; readonly service?: string | undefined },
): Access {
  if (!context.node.registry.grants.enabled) return FULL_ACCESS;
  let grant: Grant | undefined;
  try {
    ({ grant } = principalOf(context, caller));
  } catch (error) {
    const isAnonymous = error instanceof AccessError && caller.credentials.token.kind === 'none';
    if (isAnonymous && query?.service === undefined) return NO_ACCESS;
    throw error;
  }
  if (query?.service !== undefined) {
    const denial = readDenial(grant, { ...query, services: [query.service] });
    if (denial !== undefined) throw denial;
  }
  return grant ?? FULL_ACCESS;
}

export const viewKey = (view: View | undefined): string => view?.key ?? '*';

/** How long a read waits for a quorum before it falls back to local state. */
const QUORUM_WAIT_MS = 2000;
const NO_MIN_REVISION = revision(0);

export const noLeader = (headers?: Readonly<Record<string, string>>): Error =>
  consulError(500, 'No cluster leader', headers);

const isUnavailable = (error: unknown): boolean =>
  error instanceof RegistryError && ['noQuorum', 'notLeader', 'behind'].includes(error.code);

export class ReadBarrier {
  readonly #context: CallContext;
  readonly #unsubscribe: () => void;
  /** A quorum has confirmed this node's state at least once. Replaying the log is not enough. */
  #isCaughtUp = false;
  /** When this node lost its leader; undefined while it has one. */
  #leaderlessSinceMs: number | undefined;

  constructor(context: CallContext) {
    this.#context = context;
    const update = (): void => {
      const { leaderId } = context.node.status();
      if (leaderId === '') this.#leaderlessSinceMs ??= context.clock.now();
      else this.#leaderlessSinceMs = undefined;
      // After a failure, the next request or health change tries again.
      if (leaderId !== '' && !this.#isCaughtUp) this.#confirm(undefined).catch(() => undefined);
    };
    update();
    this.#unsubscribe = context.node.onHealthChange(update);
  }

  get knownLeader(): boolean {
    return this.#leaderlessSinceMs === undefined;
  }

  get lastContactMs(): number {
    const since = this.#leaderlessSinceMs;
    return since === undefined ? 0 : Math.ceil(this.#context.clock.now() - since);
  }

  /**
   * Waits until local state can be read. Resolves with false if it falls back to local state for
   * lack of a quorum. `minRevision` is a revision that the client has seen, possibly on another
   * node: older state is served only if a quorum confirms that no such revision exists.
   */
  async pass(caller: Caller, consistency: Consistency, minRevision = 0): Promise<boolean> {
    const { node, clock } = this.#context;
    const isBehind = (): boolean => node.registry.revision < minRevision;
    if (consistency === 'stale' && this.#isCaughtUp && !isBehind() && this.#isKnown(caller)) {
      await this.#read('stale', clock.now() + QUORUM_WAIT_MS);
      return true;
    }
    try {
      const { deadline } = caller.shortWaitOptions;
      // After a long wait for an election, only reads that need a leader keep waiting.
      const waitMs = isBehind() ? QUORUM_WAIT_MS : Math.max(0, QUORUM_WAIT_MS - this.lastContactMs);
      await this.#confirm(consistency === 'consistent' ? deadline : clock.now() + waitMs);
      return true;
    } catch (error) {
      if (!isUnavailable(error)) throw error;
      // A node that has a leader will catch up. Without one, its state is the best that it can get.
      const mayServe = this.#isCaughtUp || (consistency === 'stale' && !this.knownLeader);
      if (consistency === 'consistent' || !mayServe || isBehind()) throw noLeader();
    }
    await this.#read('stale', clock.now());
    return false;
  }

  close(): void {
    this.#unsubscribe();
  }

  async #confirm(deadline: number | undefined): Promise<void> {
    await this.#read('linearizable', deadline);
    this.#isCaughtUp = true;
  }

  #read(consistency: NodeConsistency, deadline: number | undefined): Promise<unknown> {
    const options = { consistency, minRevision: NO_MIN_REVISION, maxStalenessMs: 0, deadline };
    return this.#context.node.read(options);
  }

  /** A token that was just created through another node may not have been replicated yet. */
  #isKnown(caller: Caller): boolean {
    try {
      accessOf(this.#context, caller);
      return true;
    } catch {
      return false;
    }
  }
}
