// Checks G22: the instances that clients see equal the service definitions resolved from scratch.
// Follows routing.proto and shares no code with the registry. Covers one namespace, below the limits.
import type { Violation } from './history.ts';

export interface ModelSelector {
  readonly services: readonly string[];
  readonly tags: readonly string[];
  readonly metadata: ReadonlyMap<string, string>;
  /** '' matches any value. */
  readonly version: string;
  readonly zone: string;
  readonly region: string;
}

interface ModelPort {
  readonly name: string;
  readonly targetPort: number;
  readonly targetName: string;
}

export interface ModelDefinition {
  readonly name: string;
  readonly selector: ModelSelector | undefined;
  readonly ports: readonly ModelPort[];
  readonly split: readonly { readonly selector: ModelSelector; readonly percent: number }[];
  readonly failover: readonly string[];
  /** At least 1. */
  readonly minHealthy: number;
}

/** An instance as it was registered, with its own status, or as clients see it. */
export interface ModelInstance extends Omit<ModelSelector, 'services'> {
  readonly serviceName: string;
  readonly instanceId: string;
  readonly host: string;
  readonly port: number;
  readonly ports: ReadonlyMap<string, number>;
  readonly weight: number;
  readonly registeredWeight: number;
  readonly copyOf: string;
  /** In lower case. */
  readonly status: string;
  readonly generation: number;
  readonly ttlMs: number;
  readonly checks: readonly unknown[];
  readonly subset?: string;
  /** Expected instances only: the unrounded weight, if the service's weights may deviate from it. */
  readonly fairWeight?: number;
  /** Expected instances only: the subset in the service that this copy has failed over to. */
  readonly remote?: {
    readonly service: string;
    readonly position: number;
    readonly percent: number;
  };
}

/** The fields of DefinitionStatus that depend only on the instances. */
interface ModelStatus {
  readonly healthy: number;
  readonly total: number;
  readonly copies: number;
  readonly activeFailover: readonly string[];
  readonly splitHealthy: readonly number[];
}

export interface Resolution {
  readonly instances: readonly ModelInstance[];
  readonly status: ModelStatus;
}

const WEIGHT_PER_PERCENT = 600;
const DATACENTER_KEY = 'rollcall.datacenter';
const MAX_VIOLATIONS = 5;
const MAX_EXACT = 10;

const isHealthy = ({ status }: ModelInstance): boolean => status === 'healthy';
const sum = (numbers: readonly number[]): number => numbers.reduce((all, one) => all + one, 0);

const hasAttributes = (selector: ModelSelector, instance: ModelInstance): boolean =>
  selector.tags.every((tag) => instance.tags.includes(tag)) &&
  [...selector.metadata].every(([key, value]) => instance.metadata.get(key) === value) &&
  (['version', 'zone', 'region'] as const).every(
    (field) => selector[field] === '' || selector[field] === instance[field],
  );

function isSelected({ name, selector }: ModelDefinition, instance: ModelInstance): boolean {
  if (selector === undefined || instance.serviceName === name) return false;
  if (!hasAttributes(selector, instance)) return false;
  if (selector.services.length > 0) return selector.services.includes(instance.serviceName);
  return !instance.metadata.has(DATACENTER_KEY) || selector.metadata.has(DATACENTER_KEY);
}

const copyInto = (serviceName: string, original: ModelInstance): ModelInstance => ({
  ...original,
  serviceName,
  instanceId: `${original.instanceId}@${serviceName}`,
  copyOf: original.instanceId,
  ttlMs: 0,
  checks: [],
});

/** Returns nothing if the instance lacks the main port. */
function withPorts(maps: readonly ModelPort[], instance: ModelInstance): readonly ModelInstance[] {
  if (maps.length === 0) return [instance];
  const targets = maps.map(({ targetPort, targetName }) =>
    targetName === '' ? targetPort || instance.port : instance.ports.get(targetName),
  );
  const ports = new Map<string, number>();
  for (const [at, { name }] of maps.entries()) {
    const target = targets[at];
    if (name !== '' && target !== undefined) ports.set(name, target);
  }
  const [port] = targets;
  return port === undefined ? [] : [{ ...instance, port, ports }];
}

/** The position of the instance's subset; -1 for the other members. */
const subsetOf = ({ split }: ModelDefinition, instance: ModelInstance): number =>
  split.findIndex(({ selector }) => hasAttributes(selector, instance));

const remainderOf = ({ split }: ModelDefinition): number =>
  100 - sum(split.map(({ percent }) => percent));

/** `rest` is the percentage of the members that are in no subset. */
const percentOf = (
  definition: ModelDefinition,
  instance: ModelInstance,
  rest = remainderOf(definition),
): number => definition.split[subsetOf(definition, instance)]?.percent ?? rest;

const remoteName = ({ remote }: ModelInstance): string =>
  remote ? `/${remote.service}/${remote.position}` : '';

/** Divides a subset's percentage. The members with a port get all of it, whatever the others get. */
const partsOf = (
  subset: readonly ModelInstance[],
): readonly { readonly part: readonly ModelInstance[]; readonly fraction: number }[] =>
  groups(subset, ({ port }) => port > 0).flatMap((kind) =>
    groups(kind, ({ remote }) => remote?.service).flatMap((ofSource) => {
      const share = weightOf(ofSource) / weightOf(kind[0]?.port ? kind : subset);
      const divided = groups(ofSource, ({ remote }) => remote?.position);
      const total = sum(divided.map(([one]) => one?.remote?.percent ?? 1));
      return divided.map((part) => ({
        part,
        fraction: share * ((part[0]?.remote?.percent ?? 1) / total),
      }));
    }),
  );

function applySplit(
  definition: ModelDefinition,
  members: readonly ModelInstance[],
  rest: number,
): readonly ModelInstance[] {
  const nameOf = (one: ModelInstance): string => String(subsetOf(definition, one) + 1 || 'rest');
  const serving = members.filter((one) => isHealthy(one) && percentOf(definition, one, rest) > 0);
  const parts = groups(serving, nameOf).flatMap(partsOf);
  const hasSplit = definition.split.length > 0;
  if (!hasSplit && groups(serving, remoteName).length <= 1) return members;
  const isExact = parts.every(({ part }) => part.length <= MAX_EXACT && !part[0]?.remote);
  const weighted = new Map<ModelInstance, ModelInstance>();
  for (const { part, fraction } of parts) {
    const total = weightOf(part);
    for (const one of part) {
      const { weight } = one;
      const fairWeight =
        (WEIGHT_PER_PERCENT * percentOf(definition, one, rest) * fraction * weight) / total;
      weighted.set(one, {
        ...one,
        subset: nameOf(one) + remoteName(one),
        registeredWeight: weight,
        weight: Math.max(1, Math.round(fairWeight)),
        ...(!isExact && { fairWeight }),
      });
    }
  }
  const idle = (one: ModelInstance): ModelInstance => ({
    ...one,
    subset: nameOf(one),
    registeredWeight: one.weight,
    status: isHealthy(one) ? 'starting' : one.status,
  });
  return members.map((one) => weighted.get(one) ?? (hasSplit ? idle(one) : one));
}

const weightOf = (instances: readonly ModelInstance[]): number =>
  sum(instances.map(({ weight }) => weight));

const groups = (
  instances: readonly ModelInstance[],
  keyOf: (instance: ModelInstance) => unknown,
): readonly (readonly ModelInstance[])[] =>
  Array.from(new Set(instances.map(keyOf)), (key) => instances.filter((one) => keyOf(one) === key));

/** Marks the instances of a failover service whose split divides them. */
function withRemote(
  source: ModelDefinition,
  serving: readonly ModelInstance[],
): readonly ModelInstance[] {
  if (groups(serving, (one) => subsetOf(source, one)).length <= 1) return serving;
  return serving.map((one) => {
    const position = subsetOf(source, one) + 1 || source.split.length + 1;
    return { ...one, remote: { service: source.name, position, percent: percentOf(source, one) } };
  });
}

/** The instances with a share of the split. If there are none, those outside all subsets. */
function servingIn(
  definition: ModelDefinition,
  healthy: readonly ModelInstance[],
): readonly ModelInstance[] {
  const serving = healthy.filter((one) => percentOf(definition, one) > 0);
  return serving.length > 0
    ? serving
    : healthy.filter((one) => percentOf(definition, one, 100) > 0);
}

/** Resolves one of the `definitions` against the `registered` instances. */
export function resolveService(
  definition: ModelDefinition,
  definitions: readonly ModelDefinition[],
  registered: readonly ModelInstance[],
  rest = remainderOf(definition),
): Resolution {
  const { name, ports, split, failover, minHealthy } = definition;
  const members = [
    ...registered.filter(({ serviceName }) => serviceName === name),
    ...registered
      .filter((one) => isSelected(definition, one))
      .flatMap((one) => withPorts(ports, copyInto(name, one))),
  ];
  const activeFailover: string[] = [];
  for (const service of failover) {
    const serving = applySplit(definition, members, rest).filter(isHealthy);
    if (serving.filter(({ port }) => port > 0).length >= minHealthy) break;
    const source = definitions.find((one) => one.name === service);
    const usable = registered.filter((one) => one.serviceName === service && isHealthy(one));
    const joining = (source === undefined ? usable : withRemote(source, servingIn(source, usable)))
      .filter(({ port }) => port > 0 || serving.length < minHealthy)
      .filter((one) => percentOf(definition, one, rest) > 0)
      .filter((one) => !members.some(({ copyOf }) => copyOf === one.instanceId));
    members.push(...joining.map((one) => copyInto(name, one)));
    if (joining.length > 0) activeFailover.push(service);
  }
  const instances = applySplit(definition, members, rest);
  const healthy = instances.filter(isHealthy);
  if (rest === 0 && healthy.length === 0) {
    return resolveService(definition, definitions, registered, 100);
  }
  const subsets = split.length === 0 ? [] : [...split.keys(), -1];
  const status = {
    healthy: healthy.length,
    total: instances.length,
    copies: instances.filter(({ copyOf }) => copyOf !== '').length,
    activeFailover,
    splitHealthy: subsets.map(
      (at) => healthy.filter((one) => subsetOf(definition, one) === at).length,
    ),
  };
  return { instances, status };
}

/** Shows an instance as the service treats it. A protected service may treat a failed one as healthy. */
export type ServiceView = (service: string, instance: ModelInstance) => ModelInstance;

const OWN_STATUS: ServiceView = (_, instance) => instance;

const resolveInView = (
  definition: ModelDefinition,
  { definitions, registered, view = OWN_STATUS }: Omit<DefinedState, 'where' | 'seen'>,
): Resolution =>
  resolveService(
    definition,
    definitions,
    registered.map((one) => view(definition.name, one)),
  );

/** Every instance that clients must see. */
export const resolveAll = (
  definitions: readonly ModelDefinition[],
  registered: readonly ModelInstance[],
  view = OWN_STATUS,
): readonly ModelInstance[] => [
  ...registered
    .filter(({ serviceName }) => !definitions.some(({ name }) => name === serviceName))
    .map((one) => view(one.serviceName, one)),
  ...definitions.flatMap((one) => resolveInView(one, { definitions, registered, view }).instances),
];

/** The view of the last resorts that clients see. The protection checker verifies those (G27). */
export function lastResortView(seen: readonly ModelInstance[]): ServiceView {
  const listed = new Set(
    seen
      .filter(({ status }) => status !== 'unhealthy')
      .map(({ serviceName, copyOf, instanceId }) => `${serviceName}/${copyOf || instanceId}`),
  );
  return (service, one) =>
    one.status === 'unhealthy' && listed.has(`${service}/${one.instanceId}`)
      ? { ...one, status: 'healthy' }
      : one;
}

/** The simulator compares the same instances after every command. */
const texts = new WeakMap<object, string>();

function textOf(collection: readonly string[] | ReadonlyMap<string, string | number>): string {
  const text = texts.get(collection) ?? [...collection].map(String).toSorted().join(' ');
  texts.set(collection, text);
  return text;
}

const COMPARED = Object.entries<(instance: ModelInstance) => string | number>({
  service: (one) => one.serviceName,
  status: (one) => one.status,
  weight: (one) => one.weight,
  registered_weight: (one) => one.registeredWeight,
  subset: (one) => one.subset ?? '',
  copy_of: (one) => one.copyOf,
  generation: (one) => one.generation,
  host: (one) => one.host,
  port: (one) => one.port,
  ports: (one) => textOf(one.ports),
  metadata: (one) => textOf(one.metadata),
  tags: (one) => textOf(one.tags),
  version: (one) => one.version,
  zone: (one) => one.zone,
  region: (one) => one.region,
  ttl_ms: (one) => one.ttlMs,
  checks: (one) => one.checks.length,
});

/** Describes each difference between two lists of instances, in any order. */
export function differences(
  actual: readonly ModelInstance[],
  expected: readonly ModelInstance[],
): readonly string[] {
  const missing = new Map(expected.map((one) => [one.instanceId, one]));
  const found = actual.flatMap((one) => {
    const wanted = missing.get(one.instanceId);
    if (wanted === undefined) return [`${one.instanceId} must not exist`];
    missing.delete(one.instanceId);
    const tolerated =
      wanted.fairWeight !== undefined && one.fairWeight === undefined ? 'weight' : '';
    return COMPARED.filter(
      ([field, read]) => field !== tolerated && read(one) !== read(wanted),
    ).map(([field, read]) => `${one.instanceId} has ${field} ${read(one)}, not ${read(wanted)}`);
  });
  found.push(...Array.from(missing.keys(), (id) => `${id} is missing`));
  return found.length > 0 ? found : unfairWeights(actual, expected);
}

/** At any scale, a subset is within half a point of its share, and a member within 20% of its own. */
function unfairWeights(
  actual: readonly ModelInstance[],
  expected: readonly ModelInstance[],
): readonly string[] {
  const weights = new Map(actual.map((one) => [one.instanceId, one.fairWeight ?? one.weight]));
  const seen = (some: readonly ModelInstance[]): number =>
    sum(some.map(({ instanceId }) => weights.get(instanceId) ?? 0));
  const fair = (some: readonly ModelInstance[]): number =>
    sum(some.map(({ fairWeight }) => fairWeight ?? 0));
  const inexact = expected.filter(({ fairWeight }) => fairWeight !== undefined);
  return groups(inexact, ({ serviceName }) => serviceName).flatMap((all) => {
    const scale = seen(all) / fair(all);
    const error = (some: readonly ModelInstance[]): number =>
      Math.abs(seen(some) - scale * fair(some));
    return [
      // A small subset rounds each weight on its own.
      ...groups(all, ({ subset }) => subset).filter(
        (some) => error(some) > 0.005 * seen(all) + MAX_EXACT,
      ),
      ...all.map((one) => [one]).filter((one) => error(one) > 0.22 * scale * fair(one) + 1),
    ].map(
      (some) =>
        `${some.length} with ${some[0]?.instanceId} have weight ${seen(some)}, not ${scale * fair(some)}`,
    );
  });
}

/** A namespace at one point in the log. */
export interface DefinedState {
  /** The source of `seen`, for the evidence. */
  readonly where: string;
  readonly definitions: readonly (ModelDefinition & { readonly status?: ModelStatus })[];
  readonly registered: readonly ModelInstance[];
  readonly seen: readonly ModelInstance[];
  readonly view?: ServiceView | undefined;
}

const statusText = (status: ModelStatus): string =>
  `${status.healthy} of ${status.total} healthy, ${status.copies} copies, ` +
  `failover [${status.activeFailover.join()}], split [${status.splitHealthy.join()}]`;

export function checkDefinitions(state: DefinedState): readonly Violation[] {
  const { where, definitions, registered, seen, view } = state;
  const statuses = definitions.flatMap((definition) => {
    if (definition.status === undefined) return [];
    const actual = statusText(definition.status);
    const expected = statusText(resolveInView(definition, state).status);
    return actual === expected ? [] : [`${definition.name} reports ${actual}, not ${expected}`];
  });
  return [...differences(seen, resolveAll(definitions, registered, view)), ...statuses]
    .slice(0, MAX_VIOLATIONS)
    .map((text) => ({ guarantee: 'G22', evidence: `${where}: ${text}`, checker: 'definitions' }));
}
