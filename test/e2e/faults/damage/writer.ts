// The single writer. It retries each write with its request id until it is acknowledged, and the
// acknowledgements define the expected state.
import { setTimeout as delay } from 'node:timers/promises';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { revision } from '../../../../src/shared/lib/ids.ts';
import type { Random } from '../../../../src/shared/lib/random.ts';
import type { RegistryClient } from '../../../../src/shared/schema/gen/rollcall/v1/Registry.ts';
import { deregisterCall, registerCall } from '../../../support/harness/clients/write-call.ts';
import { registryClient } from '../../../support/grpc-client.ts';
import type { Op, ExpectedState } from './expected-state.ts';

const attemptMs = 1500;
const pauseMs = 10;
/** The number of instances that are alternately registered and removed. */
const instanceCount = 160;
/** Makes the state span several pages. */
export const padding = Array.from({ length: 60 }, (_, number) => `p${number * 7919}`).join('');
export const endpoint = { host: '10.0.0.1', port: 1000 } as const;
const bulkWriters = 16;

export class Writer {
  readonly #clients: readonly RegistryClient[];
  readonly #model: ExpectedState;
  readonly #timeoutMs: number;
  #sequence = 0;

  constructor(endpoints: readonly string[], model: ExpectedState, timeoutMs: number) {
    this.#clients = endpoints.map(registryClient);
    this.#model = model;
    this.#timeoutMs = timeoutMs;
  }

  /** Writes sequentially. Rejects if a write is not acknowledged in time. */
  async write(count: number, random: Random): Promise<void> {
    for (let done = 0; done < count; done++) {
      const instanceId = `i${random.integer(0, instanceCount)}`;
      const remove = this.#model.now.has(instanceId) && random.next() < 0.4;
      await this.#commit({
        kind: remove ? 'deregister' : 'register',
        instanceId,
        mark: this.#mark(),
      });
    }
  }

  /** Registers instances concurrently. */
  async bulk(count: number): Promise<void> {
    let left = count;
    const worker = async (): Promise<void> => {
      while (left > 0) {
        left -= 1;
        const instanceId = `i${left % instanceCount}`;
        await this.#commit({ kind: 'register', instanceId, mark: this.#mark() });
      }
    };
    await Promise.all(Array.from({ length: bulkWriters }, worker));
  }

  close(): void {
    for (const client of this.#clients) client.close();
  }

  #mark(): string {
    this.#sequence += 1;
    return `damage-mark-${String(this.#sequence).padStart(8, '0')}`;
  }

  async #commit(op: Op): Promise<void> {
    const deadline = performance.now() + this.#timeoutMs;
    let lastError: unknown;
    for (let round = this.#sequence; performance.now() < deadline; round++) {
      const client = defined(this.#clients[round % this.#clients.length], 'a client');
      try {
        this.#model.acknowledged(await attempt(client, op), op);
        return;
      } catch (error) {
        lastError = error;
        await delay(pauseMs);
      }
    }
    const reason = lastError instanceof Error ? lastError.message : String(lastError);
    throw new Error(`the write ${op.mark} was not acknowledged in time: ${reason}`);
  }
}

async function attempt(client: RegistryClient, op: Op): Promise<number> {
  const { instanceId: id, mark } = op;
  const instance = {
    service_name: `service-${id.length}`,
    instance_id: id,
    ...endpoint,
    ttl_ms: 86_400_000,
    metadata: { mark, padding },
  };
  const call =
    op.kind === 'register'
      ? registerCall(instance, revision(0), mark)
      : deregisterCall(id, revision(0), mark, mark);
  const result = await call(client, attemptMs);
  if (result.rejected) throw new Error(result.text);
  return result.revision;
}
