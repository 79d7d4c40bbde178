// Serves every service on the same addresses, chosen by the host of each HTTP request.
import type { RegistryClient } from '../../../client/index.ts';
import { expectsRestart } from '../../../shared/model/lifecycle/restart-timeout.ts';
import type { ListenAddress } from '../events.ts';
import type { HostRouter } from './host-router.ts';
import type { Proxy } from '../proxy.ts';
import type { ServeAllOptions } from './serve-all.ts';
import { ServiceTracker } from './service-tracker.ts';

/** How long the listeners wait for the first list, without which every request would fail. */
const FIRST_LIST_MS = 3000;
const STATUS_TIMEOUT_MS = 2000;

/** Asks all nodes, because some may be unavailable. After a failure, `needsZone` stays set. */
async function updateZone(router: HostRouter, registry: RegistryClient): Promise<void> {
  if (!router.needsZone) return;
  const ask = async (endpoint: string): Promise<void> => {
    const { dns_zone: zone } = await registry.status(endpoint, STATUS_TIMEOUT_MS);
    if (zone !== '') router.setZone(zone);
  };
  await Promise.allSettled(registry.endpoints.map(ask));
}

/** Runs until the signal is aborted. Rejects with a ClientError if the registry denies access. */
export async function serveByHost(
  proxy: Proxy,
  addresses: readonly ListenAddress[],
  { ready, ...options }: Omit<ServeAllOptions, 'only'>,
  signal: AbortSignal,
): Promise<void> {
  const router = proxy.routeByHost(options.namespace);
  void updateZone(router, options.registry);
  const firstList = Promise.withResolvers<void>();
  const tracker = new ServiceTracker({
    ...options,
    services: [],
    // A list follows up to a second later.
    onInstance: (instance) => {
      const route = router.add(instance);
      if (expectsRestart(instance.metadata)) route.watch();
    },
    onList: (listed) => {
      router.update(listed);
      void updateZone(router, options.registry);
      firstList.resolve();
    },
  });
  const tracking = tracker.run(signal).then(() => firstList.resolve());
  const listen = async (): Promise<void> => {
    const started = new AbortController();
    const timeout = options.runtime.sleep(FIRST_LIST_MS, started.signal);
    await Promise.race([tracking, firstList.promise, timeout]).finally(() => started.abort());
    if (signal.aborted) return;
    for (const at of addresses) proxy.openByHost(router, at);
    await firstList.promise;
    await ready();
  };
  await Promise.all([tracking, listen()]);
}
