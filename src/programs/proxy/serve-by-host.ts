// Serves every service on the same addresses, chosen by the host of each HTTP request.
import { restartTimeoutOf } from '../../shared/model/restart-timeout.ts';
import type { ListenAddress } from './events.ts';
import type { Proxy } from './proxy.ts';
import type { ServeAllOptions } from './serve-all.ts';
import { ServiceTracker } from './service-tracker.ts';

/** How long the listeners wait for the first list, without which every request would fail. */
const FIRST_LIST_MS = 3000;

/** Runs until the signal is aborted. Rejects with a ClientError if the registry denies access. */
export async function serveByHost(
  proxy: Proxy,
  addresses: readonly ListenAddress[],
  { ready, ...options }: Omit<ServeAllOptions, 'only'>,
  signal: AbortSignal,
): Promise<void> {
  const router = proxy.routeByHost(options.namespace);
  const firstList = Promise.withResolvers<void>();
  const tracker = new ServiceTracker({
    ...options,
    services: [],
    // A list follows up to a second later.
    onInstance: (instance) => {
      const route = router.add(instance);
      if (restartTimeoutOf(instance.metadata, true) > 0) route.watch();
    },
    onList: (listed) => {
      router.update(listed);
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
