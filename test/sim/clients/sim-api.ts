// Simulated RPC between a client and a node. Calls have latency, the node may be down or crash
// before responding, and the client may time out.
import type { Random } from '../../../src/shared/lib/random.ts';
import { RegistryError } from '../../../src/shared/model/protocol/registry-error.ts';
import type { RegistryNode } from '../../../src/core/ports/registry-node.ts';
import type { Machine } from '../machines/machine.ts';
import type { Process, Timeline } from '../timeline.ts';

export type Reply<T> =
  | { readonly kind: 'value'; readonly value: T }
  /** The node returned an error. */
  | { readonly kind: 'refused'; readonly error: RegistryError }
  /** No response: the connection broke or the client timed out. */
  | { readonly kind: 'lost' };

export interface SimApiContext {
  readonly timeline: Timeline;
  readonly random: Random;
  readonly fail: (guarantee: string, evidence: string) => void;
}

export class SimApi {
  readonly #env: SimApiContext;

  constructor(env: SimApiContext) {
    this.#env = env;
  }

  delayMs(): number {
    return 0.1 + 2 * this.#env.random.next() ** 4;
  }

  /** Calls the node that runs on the machine. Never rejects. */
  call<T>(
    machine: Machine,
    timeoutMs: number,
    run: (node: RegistryNode, process: Process) => Promise<T>,
  ): Promise<Reply<T>> {
    const { timeline } = this.#env;
    const reply = Promise.withResolvers<Reply<T>>();
    let isDone = false;
    const end = (outcome: Reply<T>): void => {
      if (isDone) return;
      isDone = true;
      cancelTimeout();
      reply.resolve(outcome);
    };
    const cancelTimeout = timeline.after(timeoutMs, undefined, 'client timeout', () =>
      end({ kind: 'lost' }),
    );
    const { process, node } = machine;
    if (process === undefined || node === undefined) {
      timeline.after(this.delayMs(), undefined, 'no connection', () => end({ kind: 'lost' }));
      return reply.promise;
    }
    const respond = (outcome: Reply<T>): void => {
      timeline.after(this.delayMs(), undefined, 'client response', () => end(outcome));
    };
    timeline.after(this.delayMs(), process, `call ${process.name}`, () => {
      // The cancellation arrived together with the request.
      if (isDone) return;
      run(node, process).then(
        (value) => {
          if (process.alive) respond({ kind: 'value', value });
        },
        (error: unknown) => {
          if (!process.alive) return;
          if (error instanceof RegistryError) respond({ kind: 'refused', error });
          else this.#env.fail('node', `a call ended with ${String(error)}`);
        },
      );
    });
    return reply.promise;
  }
}

/** Whether the error guarantees that the write was not applied, per the API's error table. */
export const isCertain = (error: RegistryError): boolean => error.code !== 'outcomeUnknown';
