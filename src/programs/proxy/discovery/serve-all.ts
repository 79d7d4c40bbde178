// Serves every service at its virtual address, for as long as it has one.
import type { CacheFile, ClientRuntime, RegistryClient } from '../../../client/index.ts';
import { ServiceTracker } from './service-tracker.ts';
import type { Proxy } from '../proxy.ts';
import type { RouteName } from '../events.ts';
import { VirtualListeners } from './virtual-listeners.ts';

export interface ServeAllOptions {
  readonly registry: RegistryClient;
  readonly runtime: ClientRuntime;
  readonly cacheFile?: CacheFile | undefined;
  /** `*` selects all namespaces. */
  readonly namespace: string;
  /** The services to serve; empty selects all. An entry without a port selects all its ports. */
  readonly only: readonly RouteName[];
  /** Called once if the registry is unreachable at startup. */
  readonly onOutage: (reason: string) => void;
  /** Called after the first service list has arrived. */
  readonly ready: () => Promise<void>;
}

/** Runs until the signal is aborted. Rejects with a ClientError if the registry denies access. */
export async function serveAll(
  proxy: Proxy,
  { registry, runtime, cacheFile, namespace, only, onOutage, ready }: ServeAllOptions,
  signal: AbortSignal,
): Promise<void> {
  const listeners = new VirtualListeners({
    open: (name, at) => proxy.open(name, at),
    isWanted: ({ service, port }) =>
      only.length === 0 ||
      only.some((one) => one.service === service && (one.port ?? port) === port),
    now: () => runtime.now(),
  });
  const firstList = Promise.withResolvers<void>();
  const tracker = new ServiceTracker({
    registry,
    runtime,
    cacheFile,
    namespace,
    onOutage,
    services: [...new Set(only.map(({ service }) => service))],
    onList: (listed) => {
      listeners.update(listed);
      firstList.resolve();
    },
  });
  // Stop waiting for the first list when the tracker stops.
  const tracking = tracker.run(signal).then(() => firstList.resolve());
  await Promise.all([tracking, firstList.promise.then(ready)]);
}
