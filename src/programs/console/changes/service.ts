// Previews and makes changes to a service: its split, and its retirement. Both use compare-and-swap.
import { hasRules } from '../../../shared/model/routing/definition-rules.ts';
import { isForceable } from '../../../shared/model/protocol/error-catalogue.ts';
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
import type { Preview } from './preview.ts';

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
  { namespace, name }: Service,
  query: Readonly<Record<string, string | boolean>> = {},
): string {
  const pairs = Object.entries<string | boolean>({ namespace, ...query }).flatMap(([key, value]) =>
    value ? [[key, String(value)]] : [],
  );
  return `${root}/${encodeURIComponent(name)}?${new URLSearchParams(pairs)}`;
}

export const readDefinition = (
  session: Session,
  service: Service,
): Promise<Definition | undefined> =>
  session.get<Found>(pathOf('definitions', service)).then(
    ({ definition }) => definition,
    (error: unknown) => {
      if (error instanceof ApiError && error.status === 404) return undefined;
      throw error;
    },
  );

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
  let needsForce = false;
  const { definition } = await session
    .dryRun<Found>('PUT', path(true, false), body)
    .catch((error: unknown) => {
      if (!(error instanceof ApiError) || !isForceable(error.condition)) throw error;
      needsForce = true;
      return session.dryRun<Found>('PUT', path(true, true), body);
    })
    .catch(explainConflict);
  const apply: Preview['apply'] = async (_, force) => {
    const write =
      stored === undefined || hasRules(body)
        ? session.write(path(false, force), { method: 'PUT', body })
        : session.write(pathOf('definitions', service, { version: stored.version, force }), {
            method: 'DELETE',
          });
    await write.catch(explainConflict);
    return split.length === 0 ? 'The split is removed.' : 'The split is changed.';
  };
  const isUnchanged = JSON.stringify(definition.split) === JSON.stringify(stored?.split ?? []);
  return { ...splitEffect(definition), needsForce, apply: isUnchanged ? undefined : apply };
}

function splitEffect(definition: Definition): Omit<Preview, 'apply'> {
  const { healthy, active_failover: failover, traffic: versions } = definition.status;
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
      ...returnWarnings(versions ?? []),
      ...overloadWarnings(definition),
    ],
  };
}

function explainConflict(error: unknown): never {
  const isConflict =
    error instanceof ApiError &&
    (error.condition === 'version_mismatch' || error.message.startsWith('name: '));
  throw isConflict
    ? new Error(
        'The definition was changed meanwhile, so nothing was applied. Cancel, and start again.',
      )
    : error;
}

export async function previewRetirement(session: Session, service: Service): Promise<Preview> {
  const { version = '' } = (await readDefinition(session, service)) ?? {};
  return {
    effect: [
      `${service.name} leaves the lists and the metrics, which resolves its alert. It returns when an instance registers.`,
    ],
    warnings:
      version === ''
        ? []
        : [
            `its definition (version ${version}) is deleted, with any split, failover, policy and protection`,
          ],
    async apply() {
      await session
        .write(pathOf('empty-services', service, { definition_version: version }), {
          method: 'DELETE',
        })
        .catch(explainConflict);
      session.catalogue.retire(service);
      return 'The service is retired.';
    },
  };
}
