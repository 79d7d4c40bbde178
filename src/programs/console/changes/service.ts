// Previews and makes changes to a service: its split, and its retirement. Both use compare-and-swap.
import { hasRules } from '../../../shared/model/routing/definition-rules.ts';
import type { SelectorFields } from '../../../shared/model/routing/rule-text.ts';
import {
  overloadWarnings,
  returnWarnings,
  splitTraffic,
} from '../../../shared/model/routing/split-traffic.ts';
import { ApiError } from '../api-client/request.ts';
import type { Session } from '../api-client/session.ts';
import type { Service } from '../model/catalogue.ts';
import { pluralize } from '../model/format.ts';
import type { Definition } from '../model/messages.ts';
import type { Action, Preview } from './preview.ts';
import { overrideOf, OVERRIDES, undefinedIfNotFound, write } from './write.ts';

export interface Subset {
  readonly selector: Partial<SelectorFields> | null;
  readonly percent: number;
}

interface Found {
  readonly definition: Definition;
}

/** Omits false flags. */
function pathOf(
  root: string,
  { namespace, name }: Pick<Service, 'namespace' | 'name'>,
  query: Readonly<Record<string, string | boolean>> = {},
): string {
  const pairs = Object.entries<string | boolean>({ namespace, ...query }).flatMap(([key, value]) =>
    value ? [[key, String(value)]] : [],
  );
  return `${root}/${encodeURIComponent(name)}?${new URLSearchParams(pairs)}`;
}

export const readDefinition = (
  session: Session,
  service: Pick<Service, 'namespace' | 'name'>,
): Promise<Definition | undefined> =>
  session
    .get<Found>(pathOf('definitions', service))
    .then(({ definition }) => definition, undefinedIfNotFound);

/** `stored` is the definition that the user saw. The change fails once that is outdated. */
export async function previewSplit(
  session: Session,
  service: Service,
  stored: Definition | undefined,
  split: readonly Subset[],
): Promise<Preview> {
  const body = { ...stored, split };
  const path = (dry_run: boolean, force: boolean): string =>
    pathOf('definitions', service, { if_absent: stored === undefined, dry_run, force });
  let override: string | undefined;
  const { definition } = await session
    .dryRun<Found>('PUT', path(true, false), body)
    .catch((error: unknown) => {
      override = overrideOf(error);
      if (override === undefined) throw error;
      return session.dryRun<Found>('PUT', path(true, true), body);
    })
    .catch(explainConflict);
  const apply: Preview['apply'] = async ({ force }) => {
    const sent: Promise<Partial<Found>> =
      stored === undefined || hasRules(body)
        ? write(session, path(false, force), { method: 'PUT', body })
        : write(session, pathOf('definitions', service, { version: stored.version, force }), {
            method: 'DELETE',
          }).then(() => ({}));
    const { definition: written } = await sent.catch(explainConflict);
    const { rows = [], warnings = [] } = written ? splitEffect(written) : {};
    const shares = rows.map(([subset, share]) => `${subset}: ${share}`).join('; ');
    return {
      kind: 'done',
      text: split.length === 0 ? 'The split is removed.' : `The split is changed. ${shares}.`,
      warnings,
      undo: {
        name: 'Restore split',
        preview: () => previewSplit(session, service, written, stored?.split ?? []),
      },
    };
  };
  const isUnchanged = JSON.stringify(definition.split) === JSON.stringify(stored?.split ?? []);
  const effect = splitEffect(definition);
  const returns = returnWarnings(definition.status.traffic);
  return {
    ...effect,
    warnings: [...(effect.warnings ?? []), ...returns],
    overrides: override === undefined || isUnchanged ? [] : overridesOf(override, definition),
    apply: isUnchanged ? undefined : apply,
  };
}

const unservedShares = (definition: Definition): ReturnType<typeof splitTraffic> =>
  splitTraffic(definition).filter(({ percent, size }) => percent > 0 && size === 0);

/** A rejection names only the first guard, but Force overrides all of them. */
function overridesOf(first: string, definition: Definition): readonly string[] {
  const overrides = new Set([first]);
  const { healthy, traffic } = definition.status;
  if (unservedShares(definition).length > 0) overrides.add(OVERRIDES.unservedShare);
  if (returnWarnings(traffic).length > 0) overrides.add(OVERRIDES.stoppedVersion);
  if (healthy === 0 && first !== OVERRIDES.protection)
    overrides.add('leave the service without traffic');
  return [...overrides];
}

function splitEffect(definition: Definition): Omit<Preview, 'apply'> {
  const { healthy, active_failover: failover } = definition.status;
  const traffic = splitTraffic(definition);
  return {
    effect: [
      traffic.length === 0
        ? `Without a split, every version gets traffic: ${pluralize(healthy, 'healthy instance')}.`
        : 'Resulting traffic:',
    ],
    rows: traffic.map(({ subset, percent, share, size }) => [
      subset,
      size > 0
        ? `${Math.round(100 * share)}% on ${pluralize(size, 'instance')}`
        : percent === 0
          ? 'none'
          : 'none: no healthy instance',
    ]),
    warnings: [
      ...(healthy === 0 ? [`no instance will be left for ${definition.name}`] : []),
      ...(failover.length > 0 ? [`traffic fails over to ${failover.join(', ')}`] : []),
      ...unservedShares(definition).map(
        ({ subset, percent }) => `no healthy instance can take the ${percent}% of ${subset}`,
      ),
      ...overloadWarnings(definition),
    ],
  };
}

function explainConflict(error: unknown): never {
  const isConflict =
    error instanceof ApiError &&
    (error.condition === 'version_mismatch' || error.message.startsWith('name: '));
  throw isConflict
    ? new ApiError(409, 'The definition was changed meanwhile: cancel, and start again.')
    : error;
}

export const retire = (session: Session, service: Service): Action => ({
  name: 'Retire',
  isDestructive: true,
  preview: () => previewRetirement(session, service),
});

async function previewRetirement(session: Session, service: Service): Promise<Preview> {
  const { version = '' } = (await readDefinition(session, service)) ?? {};
  return {
    effect: [
      `${service.name} leaves the lists and the metrics, which resolves its alert. The console cannot undo this, but the service returns when an instance registers.`,
    ],
    warnings:
      version === ''
        ? []
        : [
            `its definition (version ${version}) is deleted, with any split, failover, policy and protection`,
          ],
    async apply() {
      const path = pathOf('empty-services', service, { definition_version: version });
      await write(session, path, { method: 'DELETE' }).catch(explainConflict);
      session.catalogue.retire(service);
      return { kind: 'done', text: 'The service is retired.' };
    },
  };
}
