// Corrects the counts of services for display: the API lists a last resort as healthy, so that
// callers use it.
import type { RegistryClient } from '../../client/index.ts';
import type { Definition__Output } from '../../shared/schema/gen/rollcall/v1/Definition.ts';
import type { ReadOptions } from '../../shared/schema/gen/rollcall/v1/ReadOptions.ts';
import type { ServiceSummary__Output } from '../../shared/schema/gen/rollcall/v1/ServiceSummary.ts';
import { bestEffort } from './best-effort.ts';
import type { CliContext } from './context.ts';

export interface ServiceHealth extends ServiceSummary__Output {
  /** The failed instances that are in use. `healthy` does not count them. */
  readonly lastResorts: number;
  /** Includes the last resorts. Undefined if the node has not diagnosed the service. */
  readonly failing: number | undefined;
  /** Why some instances are not healthy, or ''. */
  readonly cause: string;
}

type Failure = Pick<ServiceHealth, 'lastResorts' | 'failing' | 'cause'>;

/** By NAMESPACE/NAME. Finds none at an earlier revision, or on a node that lacks protection. */
async function fetchFailures(
  client: RegistryClient,
  read: ReadOptions,
  context: CliContext,
): Promise<ReadonlyMap<string, Failure>> {
  const found = await bestEffort(() => client.definitions.getProtection({ read, diagnose: true }));
  const failures = new Map<string, Failure>();
  for (const { namespace, name, instances } of found?.last_resorts ?? [])
    failures.set(`${namespace}/${name}`, { lastResorts: instances, failing: undefined, cause: '' });
  for (const { namespace, name, last_resorts: lastResorts, cause } of found?.outages ?? [])
    failures.set(`${namespace}/${name}`, { lastResorts, failing: undefined, cause });
  for (const { namespace, name, failing, cause } of found?.diagnoses ?? []) {
    const key = `${namespace}/${name}`;
    failures.set(key, { lastResorts: failures.get(key)?.lastResorts ?? 0, failing, cause });
  }
  if (found?.more_last_resorts)
    context.warn(
      `${found.more_last_resorts} more services use a last resort, and are counted as healthy.`,
    );
  return failures;
}

/** Returns a function that removes the last resorts from a definition's count of healthy instances. */
export async function definitionHealth(
  client: RegistryClient,
  read: ReadOptions,
  context: CliContext,
): Promise<(definition: Definition__Output) => Definition__Output> {
  const failures = await fetchFailures(client, read, context);
  return ({ status, ...one }) => {
    const failed = failures.get(`${one.namespace}/${one.name}`)?.lastResorts ?? 0;
    return {
      ...one,
      status: status && { ...status, healthy: Math.max(0, status.healthy - failed) },
    };
  };
}

export async function withHealth(
  client: RegistryClient,
  services: readonly ServiceSummary__Output[],
  read: ReadOptions,
  context: CliContext,
): Promise<readonly ServiceHealth[]> {
  const failures = await fetchFailures(client, read, context);
  return services.map((one) => {
    const {
      lastResorts = 0,
      failing,
      cause = '',
    } = failures.get(`${one.namespace}/${one.service_name}`) ?? {};
    return { ...one, healthy: Math.max(0, one.healthy - lastResorts), lastResorts, failing, cause };
  });
}
