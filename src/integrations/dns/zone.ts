// Parses a QNAME. The kind of a name follows from its number of labels and the label directly below
// the zone apex, so no service name can make it ambiguous.
import { LABEL } from '../../shared/model/values/label.ts';
import { wireLabels } from './wire.ts';

/** The label that selects a virtual address, as in `SERVICE.virtual.NAMESPACE.svc.<zone>`. */
export const VIRTUAL_LABEL = 'virtual';

/** Service names are under `svc.<zone>`, instance names under `addr.<zone>`. */
const SERVICES = 'svc';
const INSTANCES = 'addr';
export const SERVER = 'ns';
const REVERSE_DOMAIN = ['in-addr', 'arpa'];
const OCTET = /^(?:0|[1-9]\d{0,2})$/;

interface ServiceName {
  readonly namespace: string;
  readonly service: string;
}

export type ParsedName =
  /** All instances of a service, or its virtual address. */
  | (ServiceName & { readonly kind: 'service'; readonly isVirtual: boolean })
  /**
   * The instances with this named port. An undefined port selects the main port of all instances.
   */
  | (ServiceName & {
      readonly kind: 'port';
      readonly isVirtual: boolean;
      readonly port: string | undefined;
    })
  | (ServiceName & { readonly kind: 'instance'; readonly label: string })
  /** An empty non-terminal above the names of a namespace or of a service's instances. */
  | { readonly kind: 'parent'; readonly namespace: string; readonly service?: string }
  /** A name under in-addr.arpa: its leading valid octets, and whether it has no other labels. */
  | { readonly kind: 'address'; readonly octets: readonly number[]; readonly isExact: boolean }
  /** `svc` or `addr` itself. */
  | { readonly kind: 'subzone' }
  /** The name server in the SOA and NS records. */
  | { readonly kind: 'server' }
  /** The zone apex. */
  | { readonly kind: 'zone' }
  /** A name in the zone that cannot exist. */
  | { readonly kind: 'unknown' }
  /** A name outside the zone. */
  | { readonly kind: 'outside' };

/** Splits a name in wire format. */
export function labelsOf(name: string): string[] {
  const labels: string[] = [];
  for (let at = 0; name.charCodeAt(at) > 0; at += 1 + name.charCodeAt(at)) {
    labels.push(name.slice(at + 1, at + 1 + name.charCodeAt(at)));
  }
  return labels;
}

/** The length in wire format of the reverse name of these octets. */
export const reverseZoneBytes = (octets: readonly number[]): number =>
  wireLabels([...octets.map(String), ...REVERSE_DOMAIN]).length + 1;

/** Takes and returns names in wire format and lower case, as latin1 strings. */
export class Zone {
  readonly name: string;
  readonly serverName: string;
  readonly #labels: readonly string[];

  /** `text` is the zone name in lower case, such as cluster.local. */
  constructor(text: string) {
    this.#labels = text.split('.');
    this.name = `${wireLabels(this.#labels)}\0`;
    this.serverName = wireLabels([SERVER]) + this.name;
  }

  parseName(name: string): ParsedName {
    const all = labelsOf(name);
    const labels = labelsBelow(all, this.#labels);
    if (labels === undefined) return parseReverseName(all);
    const [subzone, ...rest] = labels;
    if (subzone === undefined) return { kind: 'zone' };
    if (subzone === SERVER && rest.length === 0) return { kind: 'server' };
    if (subzone === SERVICES) return validateName(parseServiceName(rest));
    return subzone === INSTANCES ? validateName(parseInstanceName(rest)) : { kind: 'unknown' };
  }

  /** The parent domain of a service's instance names. */
  instanceDomain(namespace: string, service: string): string {
    return wireLabels([service, namespace, INSTANCES]) + this.name;
  }

  virtualName(namespace: string, service: string): string {
    return wireLabels([service, VIRTUAL_LABEL, namespace, SERVICES]) + this.name;
  }
}

/** The labels below a domain, from the top down; undefined for a name outside it. */
export function labelsBelow(
  labels: readonly string[],
  domain: readonly string[],
): string[] | undefined {
  const start = labels.length - domain.length;
  const isInside = domain.every((label, index) => labels[start + index] === label);
  return isInside ? labels.slice(0, start).toReversed() : undefined;
}

/**
 * A label may contain any byte, such as `/`, `*` or a dot. Only valid names get past this check, so
 * that the name that is authorized is the name that is looked up.
 */
function validateName(parsed: ParsedName): ParsedName {
  if (!('namespace' in parsed)) return parsed;
  const { namespace, service } = parsed;
  const isValid = LABEL.test(namespace) && (service === undefined || LABEL.test(service));
  return isValid ? parsed : { kind: 'unknown' };
}

function parseServiceName([namespace, first, ...rest]: readonly string[]): ParsedName {
  if (namespace === undefined) return { kind: 'subzone' };
  if (first === undefined) return { kind: 'parent', namespace };
  // A service may itself be named "virtual". The next label tells the cases apart: `_tcp` begins
  // with an underscore, and a service name cannot.
  const isVirtual = first === VIRTUAL_LABEL && rest[0] !== undefined && !rest[0].startsWith('_');
  const [service = '', protocol, port, ...others] = isVirtual ? rest : [first, ...rest];
  if (protocol === undefined) return { kind: 'service', namespace, service, isVirtual };
  if (protocol !== '_tcp' || others.length > 0) return { kind: 'unknown' };
  if (port !== undefined && !port.startsWith('_')) return { kind: 'unknown' };
  return { kind: 'port', namespace, service, isVirtual, port: port?.slice(1) };
}

function parseInstanceName([namespace, service, label, ...others]: readonly string[]): ParsedName {
  if (namespace === undefined) return { kind: 'subzone' };
  if (service === undefined) return { kind: 'parent', namespace };
  if (label === undefined) return { kind: 'parent', namespace, service };
  if (others.length > 0) return { kind: 'unknown' };
  return { kind: 'instance', namespace, service, label };
}

function parseReverseName(all: readonly string[]): ParsedName {
  const labels = labelsBelow(all, REVERSE_DOMAIN) ?? [];
  const octets: number[] = [];
  for (const label of labels.slice(0, 4)) {
    if (!OCTET.test(label) || Number(label) > 255) break;
    octets.push(Number(label));
  }
  if (octets.length === 0) return { kind: 'outside' };
  return { kind: 'address', octets, isExact: octets.length === labels.length };
}
