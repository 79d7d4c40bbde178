// Loads server reflection on first use: it costs 6 MB and a quarter of a second, and most nodes
// never need it.
import { createRequire } from 'node:module';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { messageOf } from '../../lib/errors.ts';
import type { Call, Method } from '../../net/grpc/call.ts';
import { status } from '../../net/grpc/status.ts';

const VERSIONS = ['v1', 'v1alpha'];

/** Keyed by method path. */
export const reflectionMethods = (): ReadonlyMap<string, Method> =>
  new Map(
    VERSIONS.map((version) => [
      `/grpc.reflection.${version}.ServerReflection/ServerReflectionInfo`,
      { requests: 'many', begin: (call) => void begin(call) },
    ]),
  );

async function begin(call: Call): Promise<void> {
  call.pause();
  try {
    // The reflection library needs grpc-js, which takes too long to load in one loop iteration.
    // Loading channelz.js first splits the work: it pulls in two thirds of grpc-js.
    createRequire(import.meta.url)('@grpc/grpc-js/build/src/channelz.js');
    await nextIteration();
    await nextIteration();
    const { serveReflection } = await import('./reflection.ts');
    await serveReflection(call);
    call.resume();
  } catch (error) {
    const details = `server reflection cannot be loaded: ${messageOf(error)}`;
    call.fail({ code: status.UNAVAILABLE, details });
  }
}
