// The rules of host maintenance, for the CLI and the console. A record stores only that its mode is
// on, so the audit log decides whether host maintenance or an operator set it
// (docs/design/health.md).
import type { Instance__Output } from '../../schema/gen/rollcall/v1/Instance.ts';
import { isCopyId } from '../routing/copy-id.ts';
import { hasCode, HOST_REASON, SEPARATE_REASON, withCode } from './maintenance-reason.ts';
import { coversName } from '../access/name-pattern.ts';

/** The number of hosts that a list or the audit log can be limited to, and the size of each. */
export const MAX_HOSTS = 64;
export const MAX_HOST_BYTES = 1024;

export const hostReason = (reason: string): string => withCode(HOST_REASON, reason);

/** Lists omit what the client may not read, so a partial view would look like a drained machine. */
export const seesAllIn = (
  rule: {
    readonly permissions: readonly string[];
    readonly namespace: string;
    readonly service: string;
  },
  namespace: string,
): boolean =>
  rule.permissions.some((permission) => permission !== 'dns' && permission !== 'backup') &&
  rule.service === '*' &&
  coversName(rule.namespace, namespace);

/** The fields of an instance that identify its machine. */
export interface Location {
  readonly host: string;
  readonly origin?: { readonly agent: string } | null | undefined;
}

export const namesOf = ({ host, origin }: Location): readonly string[] =>
  [host, origin?.agent ?? ''].filter((one) => one !== '');

export type InstanceState = Location &
  Pick<Instance__Output, 'namespace' | 'instance_id' | 'service_name' | 'port' | 'maintenance'>;

/** `unknown`: the change is older than the audit log. */
type Owner =
  | { readonly kind: 'host'; readonly location: Location }
  | { readonly kind: 'separate' | 'unknown' };

interface Ownership {
  /** The instance as of its last change. It may have been removed since. */
  readonly instance: InstanceState;
  /** Undefined if the instance is not in maintenance mode. */
  readonly owner: Owner | undefined;
}

interface Entry {
  readonly instance: InstanceState;
  readonly reason: string;
}

/** Instances with generated ids share their maintenance mode if this is equal. */
const addressKey = ({ namespace, service_name, host, port }: InstanceState): string =>
  `${namespace}/${service_name}/${host}/${port}`;

const keyOf = ({ namespace, instance_id: id }: InstanceState): string => `${namespace}/${id}`;

export interface HistoryPage {
  readonly entries: readonly {
    readonly reason: string;
    readonly change: { readonly instance: InstanceState | null } | null;
  }[];
  readonly next_page_token: string;
}

type ReadPage = (token: string) => Promise<HistoryPage>;

/** Newest first. Keeps few fields, because a node of 0.7.0 returns its whole log. */
async function readEntries(readPage: ReadPage): Promise<readonly Entry[]> {
  const entries: Entry[] = [];
  let token = '';
  do {
    const page = await readPage(token);
    for (const { change, reason } of page.entries) {
      if (!change?.instance || isCopyId(change.instance.instance_id)) continue;
      const { namespace, instance_id, service_name, host, port, origin, maintenance } =
        change.instance;
      const instance = { namespace, instance_id, service_name, host, port, origin, maintenance };
      entries.push({ instance, reason });
    }
    token = page.next_page_token;
  } while (token !== '');
  return entries;
}

/** Returns the instances in maintenance mode, including those that are not registered now. */
export async function readOwnership(
  readPage: ReadPage,
  registered: readonly InstanceState[],
): Promise<readonly Ownership[]> {
  const byKey = new Map<string, Ownership>();
  const byAddress = new Map<string, Owner>();
  const ownerAfter = ({ instance, reason }: Entry): Owner => {
    if (hasCode(HOST_REASON, reason)) return { kind: 'host', location: instance };
    if (hasCode(SEPARATE_REASON, reason)) return { kind: 'separate' };
    const before = byKey.get(keyOf(instance));
    if (before?.owner !== undefined) return before.owner;
    if (reason === 'maintenance_inherited') {
      return byAddress.get(addressKey(instance)) ?? { kind: 'unknown' };
    }
    return { kind: before === undefined ? 'unknown' : 'separate' };
  };
  for (const entry of (await readEntries(readPage)).toReversed()) {
    const { instance } = entry;
    const owner = instance.maintenance ? ownerAfter(entry) : undefined;
    byKey.set(keyOf(instance), { instance, owner });
    if (owner !== undefined) byAddress.set(addressKey(instance), owner);
  }
  for (const instance of registered) {
    if (instance.maintenance && !byKey.has(keyOf(instance)))
      byKey.set(keyOf(instance), { instance, owner: { kind: 'unknown' } });
  }
  return [...byKey.values()].filter(({ owner }) => owner !== undefined);
}

const KEPT_BECAUSE = {
  host: 'set for another host',
  separate: 'set separately',
  unknown: 'the audit log does not show what set it',
} as const;

interface Ending {
  readonly ended: readonly InstanceState[];
  readonly kept: readonly { readonly instance: InstanceState; readonly why: string }[];
  /** The audit log does not show what set one of the kept instances. */
  readonly hasUnknown: boolean;
}

/** Selects the instances whose maintenance ends with that of the machine. */
export function selectEnded(
  inMaintenance: readonly Ownership[],
  registered: readonly InstanceState[],
  machine: { includes(location: Location): boolean },
  force: boolean,
): Ending {
  const live = new Set(registered.map(keyOf));
  const isOwn = ({ instance, owner }: Ownership): boolean =>
    (owner?.kind === 'host' && machine.includes(owner.location)) ||
    (force && machine.includes(instance));
  const kept = inMaintenance.filter(
    (one) => !isOwn(one) && machine.includes(one.instance) && live.has(keyOf(one.instance)),
  );
  // Ending the maintenance of a generated id ends that of the others at its address.
  const sharesAddress = ({ instance }: Ownership): boolean =>
    kept.some((one) => addressKey(one.instance) === addressKey(instance));
  const own = inMaintenance.filter(isOwn);
  return {
    ended: own.filter((one) => !sharesAddress(one)).map(({ instance }) => instance),
    kept: [
      ...kept.map(({ instance, owner }) => ({
        instance,
        why: KEPT_BECAUSE[owner?.kind ?? 'unknown'],
      })),
      ...own
        .filter((one) => sharesAddress(one) && live.has(keyOf(one.instance)))
        .map(({ instance }) => ({ instance, why: 'shares its address with a kept instance' })),
    ],
    hasUnknown: kept.some(({ owner }) => owner?.kind === 'unknown'),
  };
}
