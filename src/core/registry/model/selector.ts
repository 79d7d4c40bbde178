// Selectors filter instances for lists and watches. They test an instance's record, never the kind
// of change that produced it.
import { INSTANCE_FIELD as FIELD } from '../../../shared/model/instance/instance-fields.ts';
import { sameBytes, scanBody, utf8, type Visit } from '../instance/body-scan.ts';
import { compareBytewise } from '../instance/byte-order.ts';
import { metadataPair } from '../instance/instance-codec.ts';
import type { InstanceRecord, Status } from '../instance/types.ts';
import { canSee, type View } from './view.ts';

/** All fields are ANDed. The API layer allows up to 64 services, 64 tags and 64 metadata pairs. */
export interface Selector {
  /** '*' means all namespaces. */
  readonly namespace: string;
  /** Empty: every service of the namespace. Sorted, distinct. */
  readonly services: readonly string[];
  readonly healthyOnly: boolean;
  readonly tags: readonly string[];
  readonly metadata: ReadonlyMap<string, string>;
  readonly zone: string;
  readonly region: string;
  readonly version: string;
  /** The instance must have one of these statuses. Empty means any status. */
  readonly statuses: readonly Status[];
  /** For lists only: one of the instance's `machineNamesOf` must be among these. Absent: any. */
  readonly hosts?: readonly string[] | undefined;
  /** The client's visible scope; absent means everything. Set by the node, never by the client. */
  readonly view?: View | undefined;
}

/** A field that the record's body must contain, compared bytewise in canonical encoding. */
interface RequiredField {
  readonly field: number;
  readonly content: Uint8Array;
}

export const STATUSES: readonly Status[] = ['starting', 'healthy', 'unhealthy', 'draining'];

/** Selects everything in a namespace, or in all namespaces with `*`. */
export const selectAll = (namespace: string): Selector => ({
  namespace,
  services: [],
  healthyOnly: false,
  tags: [],
  metadata: new Map(),
  zone: '',
  region: '',
  version: '',
  statuses: [],
});

/** Cache of compiled selectors, because a watch evaluates its selector on every change. */
const wantedFields = new WeakMap<Selector, readonly RequiredField[]>();

export function matches(selector: Selector, record: InstanceRecord): boolean {
  if (!matchesHealth(selector, record.status)) return false;
  if (selector.namespace !== '*' && selector.namespace !== record.namespace) return false;
  if (selector.services.length > 0 && !selector.services.includes(record.serviceName)) return false;
  if (!canSee(selector.view, record.namespace, record.serviceName)) return false;
  return matchesAttributes(selector, record);
}

/** Whether `status` passes the `healthyOnly` and `statuses` filters. */
function matchesHealth(selector: Selector, status: Status): boolean {
  if (selector.healthyOnly && status !== 'healthy') return false;
  return selector.statuses.length === 0 || selector.statuses.includes(status);
}

/** The statuses that the selector accepts. */
export function statusesOf(selector: Selector): readonly Status[] {
  return STATUSES.filter((status) => matchesHealth(selector, status));
}

/** Whether the record has the selector's tags, metadata, zone, region and version. */
export function matchesAttributes(selector: Selector, record: InstanceRecord): boolean {
  const wanted = compileSelector(selector);
  const last = wanted.at(-1);
  if (last === undefined) return true;
  // Only metadata and tags repeat.
  const endField = last.field + Number(last.field <= FIELD.tags);
  let found = 0;
  // A body never repeats a field with the same content, so counting matches is enough.
  const visit: Visit = (field, start, end) => {
    for (const { field: wantedField, content } of wanted) {
      if (field === wantedField && sameBytes(record.encoded, start, end, content)) {
        found += 1;
        break;
      }
    }
    return field < endField && found < wanted.length;
  };
  scanBody(record, visit, wanted[0]?.field);
  return found === wanted.length;
}

export function compileSelector(selector: Selector): readonly RequiredField[] {
  const known = wantedFields.get(selector);
  if (known !== undefined) return known;
  const wanted: RequiredField[] = [];
  for (const [key, value] of selector.metadata) {
    wanted.push({ field: FIELD.metadata, content: metadataPair(key, value) });
  }
  for (const label of new Set(selector.tags))
    wanted.push({ field: FIELD.tags, content: utf8(label) });
  if (selector.version !== '')
    wanted.push({ field: FIELD.version, content: utf8(selector.version) });
  if (selector.region !== '') wanted.push({ field: FIELD.region, content: utf8(selector.region) });
  if (selector.zone !== '') wanted.push({ field: FIELD.zone, content: utf8(selector.zone) });
  // Sort in encoding order, so that a scan can stop early.
  wanted.sort((left, right) => left.field - right.field);
  wantedFields.set(selector, wanted);
  return wanted;
}

/**
 * Returns a canonical string for hashing and caching. Equivalent selectors give the same string.
 */
export function canonicalSelector(selector: Selector): string {
  const pairs = [...selector.metadata];
  if (pairs.length > 1) pairs.sort(([left], [right]) => compareBytewise(left, right));
  return JSON.stringify([
    selector.namespace,
    distinct(selector.services),
    statusesOf(selector),
    distinct(selector.tags),
    pairs,
    selector.zone,
    selector.region,
    selector.version,
    ...(selector.hosts === undefined ? [] : [distinct(selector.hosts)]),
    ...(selector.view === undefined ? [] : [selector.view.key]),
  ]);
}

function distinct(names: readonly string[]): readonly string[] {
  return names.length < 2 ? names : [...new Set(names)].toSorted(compareBytewise);
}
