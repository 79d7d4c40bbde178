// Deregisters a container that is stopping, and waits for its callers.
import { ClientError, type DrainResult, pendingWatchers } from '../../../client/index.ts';
import { lastInstanceNotice } from '../../../shared/model/lifecycle/last-instance.ts';
import type { HostService } from '../host-service.ts';
import type { SyncContext } from '../service-sync.ts';

export const STOPPING = 'container is stopping';

/** Logs it if the container is the last instance of a protected service. */
export function drainContainer(
  { client, newRequestId, log }: SyncContext,
  { key, instance: { namespace, instance_id, metadata = {} } }: HostService,
  drainMs: number,
  signal: AbortSignal,
): Promise<DrainResult | undefined> {
  // The registry decides, so of several containers that stop at once, one is the last.
  let attempt = { request_id: newRequestId(), keep_last: true };
  const deregister: typeof client.deregister = async (request, context) => {
    try {
      return await client.deregister({ ...request, ...attempt }, context);
    } catch (error) {
      if (!(error instanceof ClientError && error.condition === 'protected_service')) throw error;
      const { level, text } = lastInstanceNotice(key, '', { metadata });
      log(level, 'last-instance', text);
      attempt = { request_id: newRequestId(), keep_last: false };
      return client.deregister({ ...request, ...attempt }, context);
    }
  };
  const { runtime, timeoutMs } = client;
  const request = { namespace, instance_id, reason: STOPPING };
  return pendingWatchers({ runtime, timeoutMs, deregister }, request, drainMs, signal);
}
