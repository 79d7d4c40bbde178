// Starts a worker thread of the node.
import { join } from 'node:path';
import { setFlagsFromString } from 'node:v8';
import { type Transferable, Worker } from 'node:worker_threads';
import { bundleDirectory } from '../../shared/package/bundle-directory.ts';

export interface Thread<Out, In> {
  postMessage(message: Out, transfer?: readonly Transferable[]): void;
  onMessage(listener: (message: In) => void): void;
  /** Called once when the thread exits, with the error if it failed. */
  onEnd(listener: (error: Error | undefined) => void): void;
}

/** The threads' objects are short-lived, and the default would take 60 MB for each thread. */
const resourceLimits = { maxYoungGenerationSizeMb: 6 };

/** `file` is the name of an entry point that the bundler builds into dist/cli/server. */
export function startThread<Out, In>(file: string, workerData: unknown): Thread<Out, In> {
  // This option would override `resourceLimits`. The main thread has read it already.
  setFlagsFromString('--max-semi-space-size=0');
  const worker = new Worker(join(bundleDirectory(), 'server', file), {
    workerData,
    resourceLimits,
  });
  // The node stops its threads, and they must not keep the process alive.
  worker.unref();
  return {
    postMessage: (message, transfer = []) => worker.postMessage(message, transfer),
    onMessage: (listener) => void worker.on('message', listener),
    onEnd(listener) {
      let failure: Error | undefined;
      worker.on('error', (error: Error) => {
        failure = error;
      });
      worker.once('exit', () => listener(failure));
    },
  };
}
