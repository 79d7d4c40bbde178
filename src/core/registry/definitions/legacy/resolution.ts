// Applies failover and the split to a whole service at once.
import type { Member } from '../../state/legacy-member.ts';
import { copyId } from '../../../../shared/model/routing/copy-id.ts';
import { findInstance } from '../../catalog/catalog.ts';
import { readRouting } from '../../instance/routing-fields.ts';
import type { RegistryState } from '../../state/registry-state.ts';
import { ownStatus } from '../../instance/status.ts';
import type { Status } from '../../instance/types.ts';
import { type DefinedService, saveDefinition } from '../../state/defined-services.ts';
import { isCurrentCopy } from '../../routing/members.ts';
import { NO_LONGER_MATCHES, type RecordWriter } from '../../routing/record-writer.ts';
import { FailoverSources } from './failover-sources.ts';
import { deleteMember, freeCapacity, idOf, setMember, sortedById } from './members.ts';
import { countOthers, planService, weigher } from './plan.ts';

interface Wanted {
  readonly status: Status;
  /** 0 without a split. */
  readonly weight: number;
}

export class Resolution {
  readonly #state: RegistryState;
  readonly #writer: RecordWriter;
  readonly #sources: FailoverSources;
  /** Members whose original or definition has changed, each with the reason. */
  readonly #outdated = new Map<Member, string>();

  constructor(state: RegistryState, writer: RecordWriter) {
    this.#state = state;
    this.#sources = new FailoverSources(state);
    this.#writer = writer;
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
      this.#write(service, member, { status: ownStatus(record), weight: 0 }, reason);
    else this.#writer.remove(record, reason);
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
      this.#write(service, member, wanted, this.#outdated.get(member) ?? reason);
    }
  }

  #write(
    { stored: { definition } }: DefinedService,
    member: Member,
    wanted: Wanted,
    reason: string,
  ): void {
    const { role, published, original } = member;
    const { namespace, name } = definition;
    const ports = role === 'selected' ? definition.ports : [];
    const isCurrent =
      role === 'own' ||
      (published && isCurrentCopy(this.#state, published.record, original.record, ports));
    if (isCurrent && isPublishedAs(member, wanted)) return;
    this.#writer.put({ ...member, definition }, { ...wanted, subset: '' }, reason);
    member.published ??= findInstance(this.#state.catalog, namespace, copyId(idOf(member), name));
  }
}

const isPublishedAs = ({ published }: Member, { status, weight }: Wanted): boolean =>
  published?.record.status === status && readRouting(published.record).weight === weight;
