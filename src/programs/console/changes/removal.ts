// What the actions on an instance and on a host share: the preview of taking instances out of
// rotation, and the wait for watchers.
import { blockersText } from '../../../shared/model/callers/blockers-text.ts';
import { emptiedText } from '../../../shared/model/health/protection.ts';
import type { PreviewRemovalResponse__Output as Removal } from '../../../shared/schema/gen/rollcall/v1/PreviewRemovalResponse.ts';
import type { Session } from '../api-client/session.ts';
import { pluralize } from '../model/format.ts';
import type { Instance, InstanceResponse } from '../model/messages.ts';
import type { Preview } from './preview.ts';
import { OVERRIDES, undefinedIfNotFound, write } from './write.ts';

/** How long to wait for watchers to acknowledge a drain. */
export const DRAIN_MS = 15_000;
export const TIMEOUT_MS = DRAIN_MS + 10_000;

export type InstanceName = Pick<Instance, 'namespace' | 'instance_id'>;

export interface Drained {
  readonly revision: string;
  readonly watchers_pending?: number;
  readonly blockers?: readonly string[];
}

export const instancePath = (
  { namespace, instance_id: id }: InstanceName,
  suffix = '',
  query: Readonly<Record<string, string>> = {},
): string =>
  `instances/${encodeURIComponent(id)}${suffix}?${new URLSearchParams({ namespace, ...query })}`;

export const readInstance = (session: Session, name: InstanceName): Promise<Instance | undefined> =>
  session
    .get<InstanceResponse>(instancePath(name))
    .then((found) => found.instance, undefinedIfNotFound);

export const setStatus = (session: Session, name: InstanceName, body: object): Promise<Drained> =>
  write(session, instancePath(name, '/status'), { method: 'PUT', body, timeoutMs: TIMEOUT_MS });

/** Undefined if the drain is complete. */
export const pendingText = ({ watchers_pending: count, blockers }: Drained): string | undefined =>
  count
    ? `${pluralize(count, 'watcher')} may still use it${blockersText(blockers)}. Keep the process running, and retry to keep waiting.`
    : undefined;

export async function previewRemoval(
  session: Session,
  instances: readonly InstanceName[],
): Promise<Required<Pick<Preview, 'warnings' | 'overrides'>>> {
  const { services } = await session.dryRun<Removal>('POST', 'protection/preview', {
    instances: instances.map(({ namespace, instance_id }) => ({ namespace, instance_id })),
  });
  return {
    warnings: services.map(
      (one) =>
        `no instance will be left for ${emptiedText({ ...one, instanceIds: one.instance_ids })}`,
    ),
    overrides: services.some((one) => one.protected) ? [OVERRIDES.protection] : [],
  };
}
