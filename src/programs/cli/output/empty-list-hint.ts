// Hints that explain an empty result. The usual cause is a mistyped name.
import { emptyServiceState } from '../../../shared/model/health/service-state.ts';
import { fetchEmptyServices } from '../empty-services.ts';
import { coversName } from '../../../shared/model/access/name-pattern.ts';
import {
  ClientError,
  type RegistryClient,
  fetchAllPages,
  ownGrant,
} from '../../../client/index.ts';
import { suggestLabel } from '../../../shared/model/values/label.ts';
import type { ReadOptions } from '../../../shared/schema/gen/rollcall/v1/ReadOptions.ts';
import type { ServiceSummary__Output } from '../../../shared/schema/gen/rollcall/v1/ServiceSummary.ts';
import { nearestWord } from '../../../shared/text/nearest-word.ts';
import type { Target } from '../batch.ts';
import { bestEffort } from '../best-effort.ts';
import { type CliContext, CommandFailed } from '../context.ts';
import { listAllInstances } from '../list-instances.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { printable } from '../../../shared/text/printable.ts';

interface ListQuery {
  /** '' means the default namespace, and `*` all namespaces. */
  readonly namespace: string;
  /** Undefined means all services. */
  readonly service: string | undefined;
  readonly read: ReadOptions;
  /** Instance filters. Default: none. */
  readonly tags?: readonly string[];
  readonly zone?: string;
}

/** Warns if the service, namespace, tags or zone match nothing. */
export async function warnOfEmptyList(
  client: RegistryClient,
  query: ListQuery,
  context: Pick<CliContext, 'warn'>,
): Promise<void> {
  const reason = await explainEmptyList(client, query);
  if (reason !== '') context.warn(printable(reason));
}

/**
 * Awaits `call`. If it fails with NOT_FOUND, the error explains how the instance was removed, or
 * suggests a similar id.
 */
export async function explainNotFound<T>(
  client: RegistryClient,
  target: Target,
  call: Promise<T>,
): Promise<T> {
  try {
    return await call;
  } catch (error) {
    if (!(error instanceof ClientError) || error.status !== 'NOT_FOUND') throw error;
    const summary = await explainAbsence(client, target);
    if (summary === '') throw error;
    throw new CommandFailed(`not_found: ${summary}`, EXIT.failed);
  }
}

/** Returns '' if the instance has re-registered meanwhile, or no details are available. */
export async function explainAbsence(
  client: RegistryClient,
  { namespace, instance_id }: Target,
): Promise<string> {
  const result = await client.explain({ namespace, instance_id }).catch(() => undefined);
  return result?.reasons.length === 0 ? printable(result.summary) : '';
}

/** Returns '' if no explanation is found. */
export async function explainEmptyList(client: RegistryClient, query: ListQuery): Promise<string> {
  const { namespace, service, read } = query;
  const all = await fetchServices(client, read);
  if (all === undefined) return '';
  const scope = namespace === '' ? 'default' : namespace;
  const inScope = all.filter((one) => scope === '*' || one.namespace === scope);
  const names = inScope.map((one) => one.service_name);
  if (service === undefined && names.length > 0) return '';
  const found = inScope.filter((one) => one.service_name === service);
  if (found.length > 0) return explainFilters(found, query);
  const cause =
    service &&
    ((await explainHidden(client, scope, service)) || (await explainDown(client, query)));
  if (cause) return cause;
  const candidates = all.filter((one) => service === undefined || one.service_name === service);
  const namespaces = candidates.map((one) => one.namespace);
  const similar = suggestedName(scope, namespaces);
  const elsewhere = similar ?? namespaces[0];
  const hint = elsewhere === undefined ? '' : `, but one in namespace ${elsewhere}`;
  const at = String(read.at_revision ?? '0');
  const [verb, suffix] = at === '0' ? ['is', ''] : ['was', ` at revision ${at}`];
  const prefix = `There ${verb} no service`;
  if (service === undefined) {
    const advice = similar === undefined ? 'See rollcall namespaces.' : `Did you mean ${similar}?`;
    return hint && `${prefix} in namespace ${scope}${suffix}. ${advice}`;
  }
  const where = scope === '*' ? '' : ` in namespace ${scope}`;
  const match = hint === '' ? suggestedName(service, names) : undefined;
  const suggestion = match === undefined ? '' : ` Did you mean ${match}?`;
  return `${prefix} ${service}${where}${hint}${suffix}.${suggestion}`;
}

async function explainDown(
  client: RegistryClient,
  { namespace, service, read }: ListQuery,
): Promise<string> {
  const { services } = await fetchEmptyServices(client, namespace, read);
  const down = services.find(({ service_name: name }) => name === service);
  if (down === undefined) return '';
  return `${service} is ${emptyServiceState(down.last_instance)}: it has no instance. See rollcall explain --service ${down.namespace}/${service}.`;
}

/**
 * Returns '' unless the client's grant does not cover the service. That follows from its own rules,
 * so it does not reveal whether the service exists.
 */
async function explainHidden(
  client: RegistryClient,
  namespace: string,
  service: string,
): Promise<string> {
  const scope = namespace === '' ? 'default' : namespace;
  const grant = client.hasCredentials ? await bestEffort(() => ownGrant(client)) : undefined;
  const covers = (rule: string): boolean => {
    const [permissions, namespaces = '', services = '*'] = rule.split(/[:/]/);
    const inNamespace = scope === '*' || coversName(namespaces, scope);
    return permissions !== 'backup' && inNamespace && coversName(services, service);
  };
  if (grant === undefined || grant.allow.some(covers)) return '';
  return `The grant ${grant.name} does not cover ${service}: it needs read:${scope}/${service}.`;
}

/** For a name that matches nothing, and may be that of an instance or of a service. */
export async function warnIfHidden(
  client: RegistryClient,
  { namespace, name }: { readonly namespace: string; readonly name: string },
  context: Pick<CliContext, 'warn'>,
): Promise<void> {
  const reason = await explainHidden(client, namespace, name);
  if (reason !== '') context.warn(printable(reason));
}

/** A sentence about the service that may have been meant instead, or ''. */
export async function similarServiceHint(
  client: RegistryClient,
  namespace: string,
  service: string,
): Promise<string> {
  const all = (await fetchServices(client, {})) ?? [];
  const elsewhere = all.find((one) => one.service_name === service && one.namespace !== namespace);
  if (elsewhere !== undefined) return `Namespace ${elsewhere.namespace} has a service ${service}.`;
  const others = all.filter((one) => one.namespace === namespace && one.service_name !== service);
  const match = suggestedName(
    service,
    others.map((one) => one.service_name),
  );
  return match === undefined ? '' : `Did you mean ${match}?`;
}

/**
 * Explains why the filters match no instance of the service. Returns '' if there are no filters.
 */
function explainFilters(
  found: readonly ServiceSummary__Output[],
  { service, tags = [], zone = '' }: ListQuery,
): string {
  const known = [...new Set(found.flatMap((one) => one.tags))];
  const unknown = tags.filter((tag) => !known.includes(tag));
  if (unknown.length > 0) {
    const tagList = known.length === 0 ? 'no tags' : `the tags ${known.join(', ')}`;
    return `No instance of ${service} has the tag ${unknown.join(' or ')}. They have ${tagList}.`;
  }
  const inZone = zone === '' ? '' : ` in zone ${zone}`;
  const withTags = tags.length === 0 ? '' : ` with the tags ${tags.join(', ')}`;
  return inZone + withTags && `There is no instance of ${service}${inZone}${withTags}.`;
}

/** Reports the named ports that no instance has. Returns '' if all exist or the lookup fails. */
export async function explainNoPort(
  client: RegistryClient,
  query: {
    readonly namespace: string;
    readonly service: string;
    readonly ports: readonly string[];
  },
): Promise<string> {
  const { namespace, service, ports } = query;
  if (ports.length === 0) return '';
  const selector = { namespace, services: [service] };
  const instances = await bestEffort(() => listAllInstances(client, selector));
  // The last instance may have been removed since the service was listed.
  if (instances === undefined || instances.length === 0) return '';
  const known = new Set(instances.flatMap((one) => Object.keys(one.ports)));
  const missing = ports.filter((port) => !known.has(port));
  if (missing.length === 0) return '';
  const others = known.size === 0 ? 'no named ports' : [...known].join(', ');
  return `No instance of ${service} has a port named ${missing.join(' or ')}. They have ${others}.`;
}

/** Returns the known name closest to `name`. */
function suggestedName(name: string, known: readonly string[]): string | undefined {
  const label = suggestLabel(name);
  return known.find((one) => one === label) ?? nearestWord(name, known);
}

const fetchServices = (
  client: RegistryClient,
  read: ReadOptions,
): Promise<readonly ServiceSummary__Output[] | undefined> =>
  bestEffort(async () => {
    const { pages } = await fetchAllPages((page_token) =>
      client.listServices({ namespace: '*', read, page_token }),
    );
    return pages.flatMap(({ services }) => services);
  });
