// Operator actions on an instance, with their required permission, effect and API request.
import { instanceAddress } from '../../../shared/net/address/address.ts';
import type { Call } from '../api-client/request.ts';
import { type Service } from './catalogue.ts';
import type { Instance } from './messages.ts';
import type { Permission } from './permissions.ts';
import { displayStatus } from './display-status.ts';
import { pluralize } from './format.ts';

export interface InstanceAction {
  readonly name: string;
  readonly permission: Permission;
  /** Sentences for the confirmation dialog. */
  readonly effect: readonly string[];
  readonly isDestructive: boolean;
  readonly request: (
    reason: string,
    force: boolean,
  ) => readonly [path: string, options: Omit<Call, 'token' | 'key'>];
}

/** How long to wait for watchers to acknowledge a drain. */
export const DRAIN_MS = 15_000;
export const TIMEOUT_MS = DRAIN_MS + 10_000;

export function actionsFor(
  instance: Instance,
  service: Service | undefined,
): readonly InstanceAction[] {
  // A copy follows its original and cannot be written to.
  if (instance.copy_of) return [];
  const { namespace, instance_id: id, generation, maintenance, status } = instance;
  const path = `instances/${encodeURIComponent(id)}`;
  const query = new URLSearchParams({ namespace });
  const setStatusRequest = (body: object) => (reason: string, force: boolean) =>
    [
      `${path}/status?${query}`,
      {
        method: 'PUT',
        body: { ...body, generation, reason, ...(force && { force }) },
        timeoutMs: TIMEOUT_MS,
      },
    ] as const;
  const remaining = remainingText(instance, service);
  const toggleMaintenance: InstanceAction = maintenance
    ? {
        name: 'End maintenance',
        permission: 'operate',
        effect: [`Clients use ${instanceAddress(instance)} again as soon as it is healthy.`],
        isDestructive: false,
        request: setStatusRequest({ maintenance: 'off' }),
      }
    : {
        name: 'Maintenance',
        permission: 'operate',
        effect: [
          `Clients stop using ${instanceAddress(instance)} until maintenance is ended, regardless of the status that the instance reports.`,
          remaining,
        ],
        isDestructive: false,
        request: setStatusRequest({ maintenance: 'on', drain_ms: DRAIN_MS }),
      };
  const drain: InstanceAction = {
    name: 'Drain',
    permission: 'register',
    effect: [
      `Clients stop using ${instanceAddress(instance)}. It stays registered as draining until it reports healthy again.`,
      remaining,
    ],
    isDestructive: false,
    request: setStatusRequest({ status: 'draining', drain_ms: DRAIN_MS }),
  };
  const deregister: InstanceAction = {
    name: 'Deregister',
    permission: 'deregister',
    effect: [
      `${id} is removed, and clients stop using ${instanceAddress(instance)}. A process that still runs there may register again.`,
      remaining,
    ],
    isDestructive: true,
    request: (reason) => [
      `${path}?${new URLSearchParams({ namespace, generation, reason, drain_ms: String(DRAIN_MS) })}`,
      { method: 'DELETE', timeoutMs: TIMEOUT_MS },
    ],
  };
  return [toggleMaintenance, ...(status === 'draining' ? [] : [drain]), deregister];
}

/** Describes how many healthy instances remain without this one. */
function remainingText(instance: Instance, service: Service | undefined): string {
  const { service_name } = instance;
  const healthy = service?.counts.healthy ?? 0;
  const remaining = displayStatus(instance) === 'healthy' ? healthy - 1 : healthy;
  return remaining > 0
    ? `${pluralize(remaining, 'healthy instance')} of ${service_name} will remain.`
    : `No healthy instance of ${service_name} will remain: calls to it will fail unless a failover takes over.`;
}
