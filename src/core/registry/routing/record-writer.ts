// Writes the instance records that follow from the definitions, as part of one command's revision.
// Each instance appears at most once in the result, even if the command itself also changed it.
import { defined } from '../../../shared/lib/assert.ts';
import type { Revision } from '../../../shared/lib/ids.ts';
import { copyId, parseCopyId } from '../../../shared/model/routing/copy-id.ts';
import { findInstance } from '../catalog/catalog.ts';
import { putRecord, type RegistryState, removeRecord } from '../state/registry-state.ts';
import type { Change, InstanceRecord } from '../instance/types.ts';
import { freeFanOut } from './capacity.ts';
import { copyBody } from './copy-body.ts';
import { type Listing, listingOf, type Member } from './members.ts';

/** The reason of a copy's removal while its original is still registered. */
export const NO_LONGER_MATCHES = 'no_longer_matches';
/** The reason of the changes that a put or delete causes, and of those in a follow-up entry. */
export const DEFINITION_CHANGED = 'definition';

type Subject = Pick<Member, 'definition' | 'role' | 'original' | 'published' | 'registeredWeight'>;

function keyOf({ before, after }: Change): string {
  const record = after ?? before;
  return `${record?.namespace}/${record?.instanceId}`;
}

export class RecordWriter {
  readonly changes: Change[];
  readonly #state: RegistryState;
  readonly #at: Revision;
  readonly #actor: string;
  /** The position of each instance in `changes`. Built on the first write. */
  #positions: Map<string, number> | undefined;

  /** `changes` are those of the command itself. */
  constructor(state: RegistryState, at: Revision, actor: string, changes: readonly Change[]) {
    this.#state = state;
    this.#at = at;
    this.#actor = actor;
    this.changes = [...changes];
  }

  put(
    member: Subject,
    { status, weight, subset }: Listing,
    reason: string,
    isReweight = false,
  ): void {
    const {
      definition: { name, ports },
      role,
      published,
    } = member;
    const { record: original } = member.original;
    const isOwn = role === 'own';
    const fields = {
      namespace: original.namespace,
      serviceName: name,
      instanceId: published?.record.instanceId ?? copyId(original.instanceId, name),
      lifecycle: original.lifecycle,
      maintenance: original.maintenance,
      health: isOwn ? original.health : undefined,
      status,
      ttlMs: isOwn ? original.ttlMs : 0,
      generation: original.generation,
      revision: this.#at,
      registeredAtMs: original.registeredAtMs,
      lastHeartbeatMs: original.lastHeartbeatMs,
    };
    const body = isOwn
      ? original.encoded.subarray(0, original.bodyLength)
      : copyBody(original, name, role === 'selected' ? ports : []);
    const routing = {
      copyOf: isOwn ? '' : original.instanceId,
      weight,
      registeredWeight: weight === 0 ? 0 : member.registeredWeight,
      subset,
    };
    const change = putRecord(
      this.#state,
      published,
      fields,
      { body, routing, original },
      { reason, actor: this.#actor },
    );
    this.#add(isReweight ? Object.assign(change, { isReweight }) : change);
  }

  /** Like `put`, and caches the result, so that the resolver need not compare the copy's bytes. */
  putCopy(member: Member, listing: Listing, reason: string): void {
    this.put(member, listing, reason);
    const { namespace, name } = member.definition;
    const published = defined(
      member.published ??
        findInstance(this.#state.catalog, namespace, copyId(member.record.instanceId, name)),
      'a written copy exists',
    );
    published.member = {
      ...member,
      published,
      listing: listingOf(published.record),
      isOutdated: false,
    };
  }

  remove(copy: InstanceRecord, reason: string): void {
    const { catalog, definitions } = this.#state;
    if (definitions.waiting.all.size > 0) {
      const originalId = parseCopyId(copy.instanceId)?.originalId ?? '';
      const original = findInstance(catalog, copy.namespace, originalId)?.record;
      if (original !== undefined && freeFanOut(this.#state, original, false) <= 0)
        definitions.waiting.release(copy.namespace);
    }
    this.#add(removeRecord(this.#state, copy, this.#at, { reason, actor: this.#actor }));
  }

  /** Appends a change, or merges it into this revision's earlier change of the same instance. */
  #add(change: Change): void {
    this.#positions ??= new Map(this.changes.map((one, at) => [keyOf(one), at]));
    const key = keyOf(change);
    const position = this.#positions.get(key);
    const earlier = position === undefined ? undefined : this.changes[position];
    if (position === undefined || earlier === undefined) {
      this.#positions.set(key, this.changes.push(change) - 1);
      return;
    }
    const { reason } = earlier.after && change.after ? earlier : change;
    this.changes[position] = { ...earlier, after: change.after, reason };
  }
}
