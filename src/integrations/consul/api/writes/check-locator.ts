// Finds the service that has a CheckID. Consul's default ids contain the service's ID. Other ids
// are found by a scan of the agent's instances, whose result is cached.
import { checkLabel } from '../../../../shared/model/consul/names.ts';
import type { RegisteredCheck, Registration } from '../../format/registration.ts';
import type { InstanceRecord } from '../../../../core/registry/index.ts';
import type { ConsulContext } from '../route.ts';
import {
  findService,
  isVisible,
  type Owner,
  ownedBy,
  scanAgent,
  type Stored,
  storedOf,
} from './lookup.ts';
import type { Snapshot } from './transaction.ts';

export interface StoredCheck extends Stored {
  readonly check: RegisteredCheck;
}

/** Bounds the cache, in characters of keys and values: about 200,000 typical entries. */
const MAX_CACHED_CHARACTERS = 16 * 2 ** 20;

const keyOf = ({ namespace, agent }: Owner, checkId: string): string =>
  `${namespace} ${agent} ${checkId}`;

/** The service IDs that a default CheckID can stand for. */
function impliedServiceIds(checkId: string): readonly string[] {
  if (!checkId.startsWith('service:')) return [];
  const id = checkId.slice('service:'.length);
  const withoutNumber = id.replace(/:\d{1,4}$/, '');
  return withoutNumber === id ? [id] : [id, withoutNumber];
}

function withCheck(stored: Stored | undefined, checkId: string): StoredCheck | undefined {
  const check = stored?.registration.checks.find(({ id }) => id === checkId);
  return stored && check && { ...stored, check };
}

export class CheckLocator {
  readonly #context: ConsulContext;
  /** Service IDs. An entry is only a hint: each use verifies it. */
  readonly #cache = new Map<string, string>();
  #cachedCharacters = 0;

  constructor(context: ConsulContext) {
    this.#context = context;
  }

  /** Caches the ids of a registration that this node has written. */
  remember({ id, agent, body: { namespace }, checks }: Registration): void {
    for (const check of checks) {
      if (impliedServiceIds(check.id).includes(id)) continue;
      const key = keyOf({ namespace, agent }, check.id);
      if (this.#cachedCharacters > MAX_CACHED_CHARACTERS) {
        this.#cache.clear();
        this.#cachedCharacters = 0;
      }
      const old = this.#cache.get(key);
      this.#cachedCharacters += id.length + (old === undefined ? key.length : -old.length);
      this.#cache.set(key, id);
    }
  }

  /** Scans only a current snapshot, so that an unknown id costs one scan and not two. */
  async find(snapshot: Snapshot, owner: Owner, checkId: string): Promise<StoredCheck | undefined> {
    const { principal, isCurrent } = snapshot;
    const cached = this.#cache.get(keyOf(owner, checkId)) ?? [];
    for (const serviceId of impliedServiceIds(checkId).concat(cached)) {
      const found = withCheck(findService(this.#context, principal, owner, serviceId), checkId);
      if (found !== undefined) return found;
    }
    if (!isCurrent) return undefined;
    // The label of an id other than a default one does not depend on the service.
    const label = checkLabel(checkId, checkId);
    const checkIn = (record: InstanceRecord | undefined): StoredCheck | undefined =>
      withCheck(ownedBy(owner, storedOf(record)), checkId);
    const hasCheck = (record: InstanceRecord): boolean =>
      record.health?.checks.some(({ name }) => name === label) === true &&
      isVisible(principal, record) &&
      checkIn(record) !== undefined;
    const { registry, slicer } = this.#context.node;
    const scan = scanAgent(registry, owner, hasCheck, 1);
    // Not among the urgent jobs, where scans for unknown ids would delay large heartbeats. It is
    // never aborted, because a client may send a report and leave without its response.
    const found = checkIn((await slicer.runQuery(scan, () => undefined, 'check'))[0]);
    if (found !== undefined) this.remember(found.registration);
    return found;
  }
}
