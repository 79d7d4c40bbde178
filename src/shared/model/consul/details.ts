// The JSON in `origin.details`: the values of a Consul registration that cannot be derived from the
// instance. It is a stored format. Reads do not redact it, so it holds no check URL, header or body.
import type { Origin } from '../instance/instance-body.ts';
import { coversName } from '../access/name-pattern.ts';
import {
  CONSUL_SOURCE,
  instanceIdOf,
  MIRROR_SOURCE,
  plainServiceId,
  serviceLabel,
} from './names.ts';

export type TextMap = Readonly<Record<string, string>>;
export type TaggedAddresses = Readonly<
  Record<string, { readonly Address: string; readonly Port: number }>
>;

/** Each field is absent if it has its default, or the value that the instance implies. */
export interface Details {
  readonly id?: string | undefined;
  readonly name?: string | undefined;
  readonly address?: string | undefined;
  /** Each registered tag as its position in the instance's tags; -1 for an empty tag. */
  readonly tags?: readonly number[] | undefined;
  /** Passing and Warning. */
  readonly weights?: readonly number[] | undefined;
  readonly taggedAddresses?: TaggedAddresses | undefined;
  readonly tagOverride?: boolean | undefined;
  /** The reason for service maintenance, which is in effect while the instance is draining. */
  readonly maintenance?: string | undefined;
  /** Present if the registration specified its node. Such a node has no implied `serfHealth`. */
  readonly node?: NodeDetails | undefined;
  /** Set on a stored node that the mirror maintains. Any other write of the node clears it. */
  readonly isMirrored?: boolean | undefined;
  /**
   * On a stored node: the name patterns of the services that may take its address, which are those
   * that the address's author could register. Absent means all.
   */
  readonly addressFor?: readonly string[] | undefined;
  /** The same for the node's tagged addresses. */
  readonly taggedFor?: readonly string[] | undefined;
  /** The same for the binding of the node's name. Absent means that the author is unknown. */
  readonly nameFor?: readonly string[] | undefined;
  /** The names of the ports as they were registered, and the one that is the main port. */
  readonly portNames?: readonly string[] | undefined;
  readonly defaultPort?: string | undefined;
  /** By HealthCheck.name. */
  readonly checks?: Readonly<Record<string, CheckDetails>> | undefined;
}

export interface NodeDetails {
  readonly name?: string | undefined;
  readonly id?: string | undefined;
  readonly address?: string | undefined;
  readonly meta?: TextMap | undefined;
  readonly taggedAddresses?: TextMap | undefined;
  /** Taken from another record, possibly in part. The instance's author has not stated it. */
  readonly isCopy?: boolean | undefined;
}

/** `patterns` is a scope such as `Details.addressFor`. */
export const coversService = (patterns: readonly string[] | undefined, service: string): boolean =>
  patterns?.some((pattern) => coversName(pattern, service)) ?? true;

export interface CheckDetails {
  readonly id?: string | undefined;
  readonly name?: string | undefined;
  readonly notes?: string | undefined;
  readonly type?: string | undefined;
  /** The output that belongs to the check's initial status. */
  readonly output?: string | undefined;
  /** A check of the node rather than of the service. */
  readonly ofNode?: boolean | undefined;
  /** Added because the registration has no check. */
  readonly isDefault?: boolean | undefined;
}

export function encodeDetails(details: Details): string {
  const text = JSON.stringify(details);
  return text === '{}' ? '' : text;
}

type Guard = (value: unknown) => boolean;

const isObject = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);
const isText: Guard = (value) => typeof value === 'string';
const isFlag: Guard = (value) => typeof value === 'boolean';
const isIntegers: Guard = (value) => Array.isArray(value) && value.every(Number.isSafeInteger);
const isTexts: Guard = (value) => Array.isArray(value) && value.every(isText);
const mapOf =
  (guard: Guard): Guard =>
  (value) =>
    isObject(value) && Object.values(value).every(guard);

/** Every field is optional. Unknown fields are allowed, because a later version may add some. */
function shape<T>(guards: Readonly<Record<keyof T, Guard>>): (value: unknown) => value is T {
  const fields = Object.entries<Guard>(guards);
  return (value): value is T =>
    isObject(value) && fields.every(([key, guard]) => !(key in value) || guard(value[key]));
}

const isDetails = shape<Details>({
  id: isText,
  name: isText,
  address: isText,
  tags: isIntegers,
  weights: isIntegers,
  taggedAddresses: mapOf(
    (value) =>
      isObject(value) &&
      isText(value['Address']) &&
      Number.isSafeInteger(value['Port']) &&
      Object.keys(value).length === 2,
  ),
  tagOverride: isFlag,
  isMirrored: isFlag,
  addressFor: isTexts,
  taggedFor: isTexts,
  nameFor: isTexts,
  portNames: isTexts,
  defaultPort: isText,
  maintenance: isText,
  node: shape<NodeDetails>({
    name: isText,
    id: isText,
    address: isText,
    meta: mapOf(isText),
    taggedAddresses: mapOf(isText),
    isCopy: isFlag,
  }),
  checks: mapOf(
    shape<CheckDetails>({
      id: isText,
      name: isText,
      notes: isText,
      type: isText,
      output: isText,
      ofNode: isFlag,
      isDefault: isFlag,
    }),
  ),
});

/** What identifies an instance in Consul's terms. */
export interface ConsulIdentity {
  readonly source: string;
  readonly agent: string;
  /** Consul's service ID. */
  readonly id: string;
  /** The service's name as it was registered. */
  readonly name: string;
  readonly details: Details;
}

/**
 * Returns undefined for a native instance. Any client can write an origin, so an instance also
 * counts as native if its details are malformed, or claim an ID or a name that is not its own.
 */
export function identityOf(instance: {
  readonly serviceName: string;
  readonly instanceId: string;
  readonly tags?: readonly string[];
  readonly origin?: Origin | undefined;
}): ConsulIdentity | undefined {
  const { origin, serviceName, instanceId } = instance;
  if (origin === undefined || origin.agent === '') return undefined;
  const { source, agent } = origin;
  const stored = parseDetails(origin);
  if (stored === undefined) return undefined;
  const details = withinTagLimits(stored, instance.tags ?? []);
  const { id = plainServiceId(instanceId, agent), name = serviceName } = details;
  const isOwn = instanceIdOf(id, agent) === instanceId && serviceLabel(name) === serviceName;
  return isOwn ? { source, agent, id, name, details } : undefined;
}

/** Release 0.3.0 stored lone surrogates, for which requests now have U+FFFD. */
const wellFormed = (_key: string, value: unknown): unknown =>
  typeof value === 'string' ? value.toWellFormed() : value;

/** A response repeats the tags for each check, so `Details.tags` must not expand without bound. */
const MAX_TAGS = 64;
export const MAX_REPEATED_TAG_BYTES = 16_384;

/** The bytes that repetitions add to the instance's distinct tags. */
export function repeatedTagBytes(positions: readonly number[], tags: readonly string[]): number {
  const repeated = positions.filter((position, at) => positions.indexOf(position) < at);
  return repeated.reduce((sum, position) => sum + Buffer.byteLength(tags[position] ?? ''), 0);
}

/** Drops repetitions of tags that exceed the limits, which earlier versions stored. */
export function withinTagLimits<T extends Details>(details: T, tags: readonly string[]): T {
  const { tags: positions } = details;
  if (positions === undefined) return details;
  const fits =
    positions.length <= MAX_TAGS && repeatedTagBytes(positions, tags) <= MAX_REPEATED_TAG_BYTES;
  return fits ? details : { ...details, tags: undefined };
}

/** Returns undefined if the origin is not Consul, or its details are malformed. */
export function parseDetails({ source, details: text }: Origin): Details | undefined {
  if (source !== CONSUL_SOURCE && source !== MIRROR_SOURCE) return undefined;
  if (text === '') return {};
  try {
    const value: unknown = JSON.parse(text, text.includes('\\ud') ? wellFormed : undefined);
    return isDetails(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

/** The details of one check. A label such as `constructor` must not reach the prototype. */
export const checkDetails = ({ checks }: Details, label: string): CheckDetails =>
  (checks !== undefined && Object.hasOwn(checks, label) ? checks[label] : undefined) ?? {};
