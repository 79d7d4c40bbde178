// Finds the parts of a service definition that have no effect yet, or that overload instances.
import { ClientError, type RegistryClient } from '../../../client/index.ts';
import { nearestWord } from '../../../shared/text/nearest-word.ts';
import { DATACENTER_KEY } from '../../../shared/model/mirror/mirror-status.ts';
import { selectorText } from '../../../shared/model/routing/rule-text.ts';
import {
  overloadWarnings,
  shareText,
  type VersionShare,
} from '../../../shared/model/routing/split-traffic.ts';
import type { Definition__Output as Definition } from '../../../shared/schema/gen/rollcall/v1/Definition.ts';
import type { Instance__Output as Instance } from '../../../shared/schema/gen/rollcall/v1/Instance.ts';
import type { Selector } from '../../../shared/schema/gen/rollcall/v1/Selector.ts';
import { similarServiceHint } from './empty-list-hint.ts';

/** Resolves with true if no instance matches both the selector and `isWanted`. */
type MatchesNone = (selector: Selector, isWanted?: (one: Instance) => boolean) => Promise<boolean>;

/** Bounds the search in a large service. */
const MAX_PAGES = 10;

/** Returns 'unknown' if the search fails or is cut short: a warning must not fail the command. */
export async function findInstance(
  client: RegistryClient,
  selector: Selector,
  isWanted: (one: Instance) => boolean,
): Promise<Instance | 'none' | 'unknown'> {
  try {
    for (let pages = 0, token = ''; pages < MAX_PAGES; pages++) {
      const page = await client.listInstances({ selector, page_token: token });
      const found = page.instances.find(isWanted);
      token = page.next_page_token;
      if (found !== undefined || token === '') return found ?? 'none';
    }
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
  }
  return 'unknown';
}

export async function definitionWarnings(
  client: RegistryClient,
  definition: Definition,
): Promise<readonly string[]> {
  const { namespace } = definition;
  const matchesNone: MatchesNone = async (selector, isWanted = () => true) =>
    (await findInstance(client, { ...selector, namespace }, isWanted)) === 'none';
  const found = await Promise.all([
    emptyServiceWarning(client, definition),
    selectorWarning(definition, matchesNone),
    targetWarning(client, definition),
    ...splitWarnings(client, definition, matchesNone),
    ...definition.failover.map((service) => failoverWarning(client, namespace, service)),
  ]);
  return [...found, ...overloadWarnings(definition)].filter((warning) => warning !== '');
}

/** A mistyped version replaces the subset that was meant, which then has no limit on its traffic. */
export function replacedSubsetWarnings(
  before: Definition['split'],
  after: Definition['split'],
  traffic: readonly VersionShare[],
): readonly string[] {
  const rest = after.reduce((left, { percent }) => left - percent, 100);
  if (rest === 0 || subsetsNotIn(before, after).length === 0) return [];
  return subsetsNotIn(after, before)
    .filter(({ percent }) => percent < rest)
    .map(({ selector, percent }) => {
      const text = `${selectorText(selector)} had ${percent}% and is no longer in the split, so it shares the remaining ${rest}%`;
      const share = traffic.find(({ version }) => version !== '' && version === selector?.version);
      if (share === undefined || share.after <= share.before) return text;
      return `${text}: its traffic rises from ${shareText(share.before)} to ${shareText(share.after)}. To stop it, use --rollback ${share.version}`;
    });
}

function subsetsNotIn(other: Definition['split'], split: Definition['split']): Definition['split'] {
  const known = new Set(other.map(({ selector }) => selectorText(selector)));
  return split.filter(({ selector }) => !known.has(selectorText(selector)));
}

async function emptyServiceWarning(
  client: RegistryClient,
  { namespace, name, selector, status }: Definition,
): Promise<string> {
  if (selector !== null || status?.total !== 0) return '';
  const hint = await similarServiceHint(client, namespace, name);
  return `has no selector, and no instances are registered under its name${hint && `. ${hint}`}`;
}

const isOriginal = (instance: Instance): boolean => instance.copy_of === '';

async function failoverWarning(
  client: RegistryClient,
  namespace: string,
  service: string,
): Promise<string> {
  const find = (scope: string) =>
    findInstance(client, { namespace: scope, services: [service] }, isOriginal);
  if ((await find(namespace)) !== 'none') return '';
  const elsewhere = await find('*');
  return typeof elsewhere === 'string'
    ? `no instance is registered under the failover service ${service} (copies do not count)`
    : `the failover service ${service} is in namespace ${elsewhere.namespace}, but failover uses only namespace ${namespace}`;
}

async function selectorWarning(
  { name, selector, ports }: Definition,
  matchesNone: MatchesNone,
): Promise<string> {
  if (selector === null) return '';
  const isSelectable = (one: Instance): boolean =>
    isOriginal(one) && (selector.services.length > 0 || !(DATACENTER_KEY in one.metadata));
  if (await matchesNone(selector, isSelectable)) {
    const hint =
      'version' in selector.metadata
        ? ': labels match metadata, so register with --meta version=…, not only --service-version'
        : '';
    return `no instance matches the selector ${selectorText(selector)}${hint}`;
  }
  const portName = ports[0]?.target_name ?? '';
  const hasPort = (one: Instance): boolean =>
    isSelectable(one) && (one.service_name === name || Object.hasOwn(one.ports, portName));
  if (portName === '' || !(await matchesNone(selector, hasPort))) return '';
  return `no selected instance has a port named ${portName}: register them with --named-port ${portName}=PORT`;
}

/** Warns of an instance that ignores the target port, because port maps apply only to copies. */
async function targetWarning(
  client: RegistryClient,
  { namespace, name, ports }: Definition,
): Promise<string> {
  const target = ports[0]?.target_port ?? 0;
  if (target === 0) return '';
  const hasOtherPort = (one: Instance): boolean => isOriginal(one) && one.port !== target;
  const found = await findInstance(client, { namespace, services: [name] }, hasOtherPort);
  if (typeof found === 'string') return '';
  return `${found.instance_id} is registered under this name, so it keeps its port ${found.port} instead of ${target}`;
}

/** Suggests only another spelling: v2 is one edit from v1, but is no typo of it. */
export async function similarVersionHint(
  client: RegistryClient,
  service: Selector,
  version: string,
): Promise<string> {
  const isSimilar = (one: Instance): boolean =>
    one.version !== version &&
    digitsOf(one.version) === digitsOf(version) &&
    (digitsOf(version) !== '' || nearestWord(version, [one.version]) !== undefined);
  const found = await findInstance(client, service, isSimilar);
  return typeof found === 'string' ? '' : `: did you mean ${found.version}?`;
}

const digitsOf = (version: string): string => version.replaceAll(/\D/g, '');

/** Finds an instance that has the version only in its metadata, which a split does not read. */
export const findByMetadataVersion = (
  client: RegistryClient,
  service: Selector,
  version: string,
): ReturnType<typeof findInstance> =>
  findInstance(client, { ...service, metadata: { version } }, (one) => one.version !== version);

async function versionHint(
  client: RegistryClient,
  service: Selector,
  version = '',
): Promise<string> {
  if (version === '') return '';
  const found = await findByMetadataVersion(client, service, version);
  if (typeof found === 'string') return similarVersionHint(client, service, version);
  return `: ${found.instance_id} has ${version} only as metadata.version, so register it with the field version`;
}

const splitWarnings = (
  client: RegistryClient,
  { namespace, name, split, status }: Definition,
  matchesNone: MatchesNone,
): readonly Promise<string>[] =>
  split.map(async ({ selector, percent }, at) => {
    const subset = selectorText(selector);
    const hint = (): Promise<string> =>
      versionHint(client, { namespace, services: [name] }, selector?.version);
    if (percent > 0) {
      if (status?.split_healthy[at] !== 0) return '';
      return `no healthy instance matches ${subset}, so its ${percent}% goes to the others${await hint()}`;
    }
    // The status never counts a subset with 0% as healthy, so search for its instances instead.
    if (await matchesNone({ ...selector, services: [name] }))
      return `no instance matches ${subset}${await hint()}`;
    return status?.healthy === 0 ? `${subset} has 0%, and no other instance is healthy` : '';
  });
