// Writes the instance records that follow from the definitions, as part of one command's revision.
// Each instance appears at most once in the result, even if the command itself also changed it.
import { copyId } from '../../model/copy-id.ts';
import type { Revision } from '../../lib/ids.ts';
import { findInstance } from '../catalog.ts';
import { sameBytes } from '../codec/body-scan.ts';
import {
  hasRouting,
  readCondition,
  readRouting,
  type RoutingFields,
} from '../codec/routing-fields.ts';
import {
  type Cause,
  putRecord,
  type RegistryState,
  removeRecord,
  storedCondition,
} from '../registry-state.ts';
import { ownStatus } from '../status.ts';
import type { Change, InstanceRecord, Status } from '../types.ts';
import { copyBody } from './copy-body.ts';
import {
  type DefinedService,
  deleteMember,
  freeCapacity,
  idOf,
  type Member,
  saveDefinition,
  setMember,
  sortedById,
} from './defined-services.ts';
import { FailoverSources } from './failover-sources.ts';
import { countOthers, planService, weigher } from './plan.ts';

/** The reason of a copy's removal while its original is still registered. */
export const NO_LONGER_MATCHES = 'no_longer_matches';

interface Wanted {
  readonly status: Status;
  /** 0 without a split. */
  readonly weight: number;
}

export class Resolution {
  readonly #state: RegistryState;
  readonly #at: Revision;
  readonly #actor: string;
  readonly #changes: Change[];
  readonly #sources: FailoverSources;
  /** The position in `#changes` of each record written in this revision. */
  #positions: Map<InstanceRecord, number> | undefined;
  /** The position of each copy's removal, since a copy can return in the same revision. */
  readonly #removals = new Map<string, number>();
  /** Members whose original or definition has changed, each with the reason. */
  readonly #outdated = new Map<Member, string>();

  /** `changes` are those of the command itself. */
  constructor(state: RegistryState, at: Revision, actor: string, changes: readonly Change[]) {
    this.#state = state;
    this.#sources = new FailoverSources(state);
    this.#at = at;
    this.#actor = actor;
    this.#changes = [...changes];
  }

  get changes(): readonly Change[] {
    return this.#changes;
  }

  /** Adds or replaces a member. Its record is written by `settle`. */
  admit(service: DefinedService, member: Member, reason: string): void {
    const previous = service.members.get(idOf(member));
    if (member.role !== 'own') member.published = previous?.published;
    setMember(this.#state.definitions, service, member);
    this.#outdated.set(member, reason);
  }

  /** Removes a member: deletes its copy, or restores its registered weight and status. */
  release(service: DefinedService, member: Member, reason: string): void {
    deleteMember(this.#state.definitions, service, member);
    const { role, published } = member;
    if (published === undefined) return;
    const { record } = published;
    if (role === 'own')
      return this.#writeOwn(member, { status: ownStatus(record), weight: 0 }, reason);
    const position = this.#changes.push(
      removeRecord(this.#state, record, this.#at, this.#cause(reason)),
    );
    this.#removals.set(`${record.namespace}/${record.instanceId}`, position - 1);
  }

  markIncomplete(service: DefinedService): void {
    const { stored } = service;
    if (!stored.incomplete) saveDefinition(this.#state, { ...stored, incomplete: true });
  }

  /**
   * Applies failover and the split, and writes the members whose records differ. `reason` is for
   * those whose weight alone changes. `capacity` replaces the cost that failover members may have.
   */
  settle(service: DefinedService, reason: string, capacity?: number): void {
    const { catalog, definitions } = this.#state;
    const { definition } = service.stored;
    const { members } = service;
    const remote = [...members.values()].filter(({ role }) => role === 'failover');
    const plan = planService(this.#sources, {
      definition,
      members,
      otherHealthy: countOthers(catalog, definition, members.values()).healthy,
      capacity: capacity ?? remote.reduce((sum, { cost }) => sum + cost, freeCapacity(definitions)),
    });
    if (plan.isIncomplete) this.markIncomplete(service);
    const joined = new Set(plan.members.filter(({ role }) => role === 'failover'));
    for (const member of sortedById(remote.filter((one) => !joined.delete(one)))) {
      // The SDK keeps a failed instance as a last resort, and recognizes it by the reason.
      const failure = member.isHealthy ? undefined : this.#outdated.get(member);
      this.release(service, member, failure && failure !== reason ? failure : NO_LONGER_MATCHES);
    }
    for (const member of joined) this.admit(service, member, 'failover');
    const weightOf = weigher(plan);
    const statusOf = ({ isHealthy, subset, original }: Member): Status =>
      isHealthy && plan.shares[subset] === 0 ? 'starting' : ownStatus(original.record);
    const hasSplit = definition.split.length > 0;
    const due = plan.members.filter(
      (member) =>
        this.#outdated.has(member) ||
        (hasSplit &&
          !isPublishedAs(member, { status: statusOf(member), weight: weightOf(member) })),
    );
    for (const member of sortedById(due)) {
      const wanted = { status: statusOf(member), weight: weightOf(member) };
      const why = this.#outdated.get(member) ?? reason;
      if (member.role === 'own') this.#writeOwn(member, wanted, why);
      else this.#writeCopy(service, member, wanted, why);
    }
  }

  #writeOwn(member: Member, wanted: Wanted, reason: string): void {
    if (isPublishedAs(member, wanted)) return;
    const { original } = member;
    const { record } = original;
    const fields = { ...record, status: wanted.status, revision: this.#at };
    const body = record.encoded.subarray(0, record.bodyLength);
    const routing = wanted.weight === 0 ? undefined : routingOf(member, wanted, '');
    const change = putRecord(this.#state, original, fields, { body, routing }, this.#cause(reason));
    this.#add(change, record.revision === this.#at ? this.#positionOf(record) : undefined);
  }

  #writeCopy(service: DefinedService, member: Member, wanted: Wanted, reason: string): void {
    const { name, ports } = service.stored.definition;
    const { record: original } = member.original;
    const body = copyBody(original, name, member.role === 'selected' ? ports : []);
    const { published } = member;
    if (
      published &&
      isSameCopy(published.record, original, body) &&
      readCondition(published.record) ===
        storedCondition(this.#state, original, original.encoded, wanted.status) &&
      isPublishedAs(member, wanted)
    ) {
      return;
    }
    const { namespace, lifecycle, maintenance, generation, registeredAtMs } = original;
    const instanceId = published?.record.instanceId ?? copyId(original.instanceId, name);
    const fields = {
      namespace,
      serviceName: name,
      instanceId,
      lifecycle,
      maintenance,
      health: undefined,
      status: wanted.status,
      ttlMs: 0,
      generation,
      revision: this.#at,
      registeredAtMs,
      lastHeartbeatMs: original.lastHeartbeatMs,
    };
    const routing = routingOf(member, wanted, original.instanceId);
    const change = putRecord(
      this.#state,
      published,
      fields,
      { body, routing, original },
      this.#cause(reason),
    );
    if (published !== undefined) return this.#add(change, undefined);
    member.published = findInstance(this.#state.catalog, namespace, instanceId);
    const hasRemovals = this.#removals.size > 0;
    this.#add(change, hasRemovals ? this.#removals.get(`${namespace}/${instanceId}`) : undefined);
  }

  /** Appends a change, or merges it into this revision's earlier change of the same instance. */
  #add(change: Change, position: number | undefined): void {
    const earlier = position === undefined ? undefined : this.#changes[position];
    if (position === undefined || earlier === undefined) this.#changes.push(change);
    else if (earlier.after === undefined)
      this.#changes[position] = { ...earlier, after: change.after, reason: change.reason };
    else this.#changes[position] = { ...earlier, after: change.after };
  }

  #positionOf(record: InstanceRecord): number | undefined {
    if (this.#positions === undefined) {
      this.#positions = new Map();
      for (const [position, { after }] of this.#changes.entries()) {
        if (after !== undefined) this.#positions.set(after, position);
      }
    }
    return this.#positions.get(record);
  }

  #cause(reason: string): Cause {
    return { reason, actor: this.#actor };
  }
}

const routingOf = (member: Member, { weight }: Wanted, copyOf: string): RoutingFields => ({
  copyOf,
  weight,
  registeredWeight: weight === 0 ? 0 : member.registeredWeight,
});

function isPublishedAs({ published }: Member, { status, weight }: Wanted): boolean {
  if (published?.record.status !== status) return false;
  return (hasRouting(published.record) ? readRouting(published.record).weight : 0) === weight;
}

const isSameCopy = (copy: InstanceRecord, original: InstanceRecord, body: Uint8Array): boolean =>
  copy.generation === original.generation &&
  copy.lifecycle === original.lifecycle &&
  copy.maintenance === original.maintenance &&
  sameBytes(copy.encoded, 0, copy.bodyLength, body);
