// Loads server reflection on first use: it costs 6 MB and a quarter of a second, and most nodes
// never need it.
import { createRequire } from 'node:module';
import { setImmediate as nextIteration } from 'node:timers/promises';
import type { Method } from '../../shared/net/grpc/call.ts';
import { lazyMethod } from './lazy-method.ts';

const VERSIONS = ['v1', 'v1alpha'];

/** Keyed by method path. */
export function reflectionMethods(): ReadonlyMap<string, Method> {
  const method = lazyMethod('server reflection', async () => {
    // The reflection library needs grpc-js, which takes too long to load in one loop iteration.
    // Loading channelz.js first splits the work: it pulls in two thirds of grpc-js.
    createRequire(import.meta.url)('@grpc/grpc-js/build/src/channelz.js');
    await nextIteration();
    await nextIteration();
    return (await import('./reflection.ts')).serveReflection;
  });
  return new Map(
    VERSIONS.map((version) => [
      `/grpc.reflection.${version}.ServerReflection/ServerReflectionInfo`,
      method,
    ]),
  );
}
