// Converts a Kubernetes v1 Service manifest to the selector and ports of a service definition.
import { nearestWord } from '../text/nearest-word.ts';
import type { PortMap } from '../schema/gen/rollcall/v1/PortMap.ts';
import { InputError } from '../model/values/input-error.ts';
import { integerReader, listOf, mapOf, oneOf, readName, readText } from '../model/values/fields.ts';
import { isRawMap, type RawMap, type RawValue } from './raw-value.ts';
import { pathTo } from './service-definition.ts';
import { parseWholeNumber } from '../model/values/whole-number.ts';

export interface ServiceManifest {
  /** '' if the manifest has none. */
  readonly namespace: string;
  readonly name: string;
  /** The metadata that an instance must have. Empty if the manifest has no selector. */
  readonly labels: Readonly<Record<string, string>>;
  readonly ports: readonly PortMap[];
  /** Maps the field paths of a Definition to those of the manifest. */
  readonly paths: ReadonlyMap<string, string>;
}

/** Fields that the Kubernetes API server maintains. They are ignored without a warning. */
const BOOKKEEPING = new Set([
  'status',
  'metadata.uid',
  'metadata.resourceVersion',
  'metadata.generation',
  'metadata.creationTimestamp',
  'metadata.managedFields',
  'metadata.selfLink',
]);

/** Settings that match Rollcall's own behaviour, so ignoring them needs no warning. */
const EQUIVALENT = new Set([
  'spec.type=ClusterIP',
  'spec.clusterIP=None',
  'spec.clusterIPs=None',
  'spec.sessionAffinity=None',
  'spec.internalTrafficPolicy=Cluster',
  'spec.externalTrafficPolicy=Cluster',
  'spec.ipFamilyPolicy=SingleStack',
  'spec.ipFamilies=IPv4',
  'spec.publishNotReadyAddresses=false',
]);

/**
 * The fields that are converted. `spec.type` is read but not listed here, so that a type such as
 * NodePort is reported as ignored.
 */
const USED = {
  root: ['apiVersion', 'kind', 'metadata', 'spec'],
  metadata: ['name', 'namespace'],
  spec: ['selector', 'ports'],
  port: ['name', 'port', 'targetPort', 'protocol'],
} as const;
const NESTED_FIELDS: readonly string[] = [...USED.metadata, ...USED.spec, ...USED.port];

/** The other fields of a ServiceSpec. */
const SPEC_FIELD =
  /^(?:type|(?:clusterIP|external|internal|ipFamil|loadBalancer|sessionAffinity)\w*|allocateLoadBalancerNodePorts|healthCheckNodePort|publishNotReadyAddresses|trafficDistribution)$/;

const readPort = integerReader(1, 65_535);
const readProtocol = oneOf(['TCP', 'UDP', 'SCTP']);

/** Returns undefined for a Service that has no equivalent. Throws InputError. */
export function readServiceManifest(
  manifest: RawMap,
  warn: (message: string) => void,
): ServiceManifest | undefined {
  const ignored: string[] = [];
  const root = readMapping('', manifest, USED.root, ignored);
  const metadata = readMapping('metadata', root['metadata'] ?? {}, USED.metadata, ignored);
  const name = readName('metadata.name', metadata['name'] ?? '');
  if (name === '') throw new InputError('metadata.name', 'is missing: name the service');
  const spec = readMapping('spec', root['spec'] ?? null, USED.spec, ignored);
  if (spec['type'] === 'ExternalName') {
    const host = readName('spec.externalName', spec['externalName'] ?? 'HOST');
    warn(`skipped, because its type is ExternalName: register ${host} as an instance instead`);
    return undefined;
  }
  const labels = readLabels(spec);
  const listed = listOf((path, raw) => readServicePort(path, raw, ignored));
  const ports = listed('spec.ports', spec['ports'] ?? []).flatMap((port) => port ?? []);
  if (Object.keys(labels).length === 0) {
    warn('has no spec.selector, so it selects no instances by label');
  }
  if (ignored.length > 0) warn(`ignored ${ignored.join(', ')}`);
  const paths = new Map([
    ['name', 'metadata.name'],
    ['namespace', 'metadata.namespace'],
    ['selector.metadata', 'spec.selector'],
    ['ports', 'spec.ports'],
    ...ports.flatMap(({ path }, at): [string, string][] => [
      [`ports[${at}]`, path],
      [`ports[${at}].target_port`, `${path}.targetPort`],
      [`ports[${at}].target_name`, `${path}.targetPort`],
    ]),
  ]);
  const namespace = readName('metadata.namespace', metadata['namespace'] ?? '');
  return { namespace, name, labels, ports: ports.map(({ map }) => map), paths };
}

/**
 * Adds the fields that are not in `used` to `ignored`. Unknown fields are accepted, because new
 * Kubernetes versions add fields, unless they look like a used field that is misspelled or
 * wrongly indented.
 */
function readMapping(
  path: string,
  raw: RawValue,
  used: readonly string[],
  ignored: string[],
): RawMap {
  if (!isRawMap(raw)) {
    throw new InputError(path, `is ${raw === null ? 'missing' : 'not a mapping'}`);
  }
  for (const [key, value] of Object.entries(raw)) {
    const field = pathTo(path, key);
    if (used.includes(key) || BOOKKEEPING.has(field)) continue;
    const meant = nearestWord(key, used);
    if (meant !== undefined) throw new InputError(field, `no such field: use ${meant}`);
    if (key === 'spec' || NESTED_FIELDS.includes(key)) {
      throw new InputError(field, 'is not allowed here: check its indentation');
    }
    const [first, ...others] = isRawMap(value) ? Object.keys(value) : [value ?? []].flat();
    const isEquivalent = typeof first === 'string' && EQUIVALENT.has(`${field}=${first}`);
    if (first !== undefined && (others.length > 0 || !isEquivalent)) ignored.push(field);
  }
  return raw;
}

function readLabels(spec: RawMap): Readonly<Record<string, string>> {
  const { selector = {} } = spec;
  if (selector === null) {
    // An unknown field beside an empty selector is most likely a label that lacks its indentation.
    if (
      Object.keys(spec).every(
        (key) => key === 'selector' || key === 'ports' || SPEC_FIELD.test(key),
      )
    )
      return {};
    throw new InputError('spec.selector', 'is empty: indent the labels below it, or omit it');
  }
  if (isRawMap(selector) && isRawMap(selector['matchLabels'])) {
    throw new InputError(
      'spec.selector.matchLabels',
      'is not allowed in a Service: put the labels directly in spec.selector',
    );
  }
  return mapOf(readText)('spec.selector', selector);
}

/** Returns undefined for a UDP or SCTP port, because virtual addresses have only TCP ports. */
function readServicePort(
  path: string,
  raw: RawValue,
  ignored: string[],
): { readonly path: string; readonly map: PortMap } | undefined {
  const fields = readMapping(path, raw, USED.port, ignored);
  if ((fields['port'] ?? null) === null) throw new InputError(`${path}.port`, 'is missing');
  const port = readPort(`${path}.port`, fields['port'] ?? null);
  const protocol = readProtocol(`${path}.protocol`, fields['protocol'] || 'TCP');
  if (protocol !== 'TCP') {
    ignored.push(`${path} (${protocol} port ${port})`);
    return undefined;
  }
  const name = readName(`${path}.name`, fields['name'] ?? '');
  const target = readName(`${path}.targetPort`, fields['targetPort'] ?? '');
  const isDefault = target === '' || target === '0';
  const targetFields = readTarget(`${path}.targetPort`, isDefault ? String(port) : target);
  return { path, map: { name, port, ...targetFields } };
}

/** Parses a target port. As in Kubernetes, text with a letter is a port name, not a number. */
export function readTarget(
  path: string,
  text: string,
): Pick<PortMap, 'target_port' | 'target_name'> {
  const isName = /[a-z]/i.test(text) && parseWholeNumber(text) === undefined;
  return isName ? { target_name: text } : { target_port: readPort(path, text) };
}
