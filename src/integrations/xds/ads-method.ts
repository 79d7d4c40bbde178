// The method that xDS adds to the gRPC listener. Its code is loaded on the first call.
import { lazyMethod } from '../../api/grpc/lazy-method.ts';
import type { ExtraMethods } from '../../api/grpc/server.ts';
import type { XdsCounters } from './counters.ts';
import { ADS_PATH } from './resource-types.ts';

export const adsMethod =
  (counters: XdsCounters): ExtraMethods =>
  (services, redirects) => ({
    [ADS_PATH]: lazyMethod('xDS', async () => {
      const { adsHandler } = await import('./ads-service.ts');
      return adsHandler(services, counters, redirects);
    }),
  });
