// A client that outlives clusters. It keeps its highest revision, resume and page tokens,
// generations and responses, in order to test them after a recovery.
import type { ServiceError } from '@grpc/grpc-js';
import type { HeartbeatResponse__Output } from '../../../../src/shared/schema/gen/rollcall/v1/HeartbeatResponse.ts';
import type { ListInstancesResponse__Output } from '../../../../src/shared/schema/gen/rollcall/v1/ListInstancesResponse.ts';
import type { WatchResponse__Output } from '../../../../src/shared/schema/gen/rollcall/v1/WatchResponse.ts';
import { callNode, registryClient } from '../../../support/grpc-client.ts';
import { until } from '../../../support/poll.ts';

const timeoutMs = 30_000;

export function expectThat(condition: boolean, message: string): void {
  if (!condition) throw new Error(message);
}

export interface Registration {
  readonly revision: number;
  readonly generation: string;
}

export class LongLivedClient {
  readonly #address: string;
  /** Every revision that this client received, with the write that it belongs to. */
  readonly #seen = new Map<number, string>();
  highest = 0;

  constructor(address: string) {
    this.#address = address;
  }

  async register(id: string, port: number, requestId: string): Promise<Registration> {
    const instance = {
      service_name: 'town',
      instance_id: id,
      host: '10.0.0.1',
      port,
      ttl_ms: 3_600_000,
    };
    const { revision, generation } = await callNode(this.#address, timeoutMs, 'register', {
      instance,
      request_id: requestId,
    });
    return { revision: Number(revision), generation };
  }

  /** Makes a write that must get a new revision, higher than any seen before. */
  async registerNew(id: string, port: number, requestId: string): Promise<Registration> {
    const registration = await this.register(id, port, requestId);
    const { revision } = registration;
    const earlier = this.#seen.get(revision);
    expectThat(earlier === undefined, `revision ${revision} was given to ${earlier} and to ${id}`);
    expectThat(revision > this.highest, `revision ${revision} after ${this.highest} (G11)`);
    this.#seen.set(revision, id);
    this.highest = revision;
    return registration;
  }

  async deregister(id: string): Promise<void> {
    const { revision } = await callNode(this.#address, timeoutMs, 'deregister', {
      instance_id: id,
    });
    this.highest = Math.max(this.highest, Number(revision));
  }

  /**
   * Lists all current instances with their generations, no older than the highest revision seen.
   */
  list(pageSize = 1000, pageToken = ''): Promise<ListInstancesResponse__Output> {
    const selector = { services: ['town'] };
    const read = { min_revision: String(this.highest) };
    const request = { selector, read, page_size: pageSize, page_token: pageToken };
    return callNode(this.#address, timeoutMs, 'listInstances', request);
  }

  heartbeat(
    beats: readonly { readonly instance_id: string; readonly generation: string }[],
  ): Promise<HeartbeatResponse__Output> {
    return callNode(this.#address, timeoutMs, 'heartbeat', { beats: [...beats] });
  }

  /** Waits until a restored cluster serves watches, which it withholds for up to 10 s. */
  untilWatchable(): Promise<void> {
    return until('a watch', async () => (await this.watch('')).length > 0);
  }

  /** The first messages of a watch, up to the end of the full state. */
  async watch(resumeToken: string): Promise<readonly WatchResponse__Output[]> {
    const client = registryClient(this.#address);
    const stream = client.watch({ deadline: Date.now() + timeoutMs });
    const messages: WatchResponse__Output[] = [];
    try {
      stream.write({ selector: { services: ['town'] }, resume_token: resumeToken });
      for await (const message of stream as AsyncIterable<WatchResponse__Output>) {
        messages.push(message);
        if (!message.more) return messages;
      }
      throw new Error('the watch ended');
    } finally {
      stream.on('error', () => undefined);
      stream.cancel();
      client.close();
    }
  }
}

/** Returns the error message of a call that must fail. */
export async function failureOf(call: Promise<unknown>): Promise<string> {
  try {
    await call;
  } catch (error) {
    return (error as ServiceError).details;
  }
  throw new Error('the call succeeded');
}

/** `id generation`, sorted. */
export const contentOf = ({ instances }: ListInstancesResponse__Output): readonly string[] =>
  instances.map(({ instance_id: id, generation }) => `${id} ${generation}`).toSorted();
