// The workload of a run: watchers in one process and all other clients in another. Watchers start
// before the first write, so that every revision is observed.
import { seededRandom } from '../../../src/shared/lib/random.ts';
import type { Testbed } from './environments/testbed.ts';
import { type ClientHandle, startClients } from './clients/client-handle.ts';
import {
  type ClientCounts,
  type ClientProgress,
  type Disconnect,
  noClients,
} from './clients/event.ts';

/** All kinds of watchers. */
export const readers: ClientCounts = {
  ...noClients,
  walkers: 1,
  watchers: 4,
  stuckWatchers: 1,
  eventWatchers: 2,
  callers: 2,
  dnsClients: 2,
};
const writers: ClientCounts = {
  ...noClients,
  writers: 6,
  keepers: 4,
  silent: 3,
  leavers: 2,
  checked: 3,
  sessions: 2,
  principals: 2,
  definers: 1,
  registrants: 3,
};

export class Workload {
  readonly #readers: ClientHandle;
  readonly #writers: ClientHandle;

  private constructor(readersHandle: ClientHandle, writersHandle: ClientHandle) {
    this.#readers = readersHandle;
    this.#writers = writersHandle;
  }

  /** Resolves once all clients are running. */
  static async start(
    {
      endpoints,
      httpAddresses,
      resolvers,
      missing,
    }: Pick<Testbed, 'endpoints' | 'httpAddresses' | 'resolvers' | 'missing'>,
    seed: number,
    historyOf: (name: string) => string,
    hasIncidents = false,
  ): Promise<Workload> {
    const random = seededRandom(seed);
    const start = async (name: string, counts: ClientCounts): Promise<ClientHandle> => {
      const history = historyOf(name);
      const own = {
        name,
        endpoints,
        httpAddresses,
        resolvers,
        seed: random.integer(1, 2 ** 31),
      };
      const handle = startClients({ ...own, ...counts, history });
      await handle.ready;
      return handle;
    };
    const reading = await start('readers', readers);
    try {
      return new Workload(
        reading,
        await start('writers', {
          ...writers,
          ...(missing.has('checks') && { checked: 0, registrants: 0 }),
          incidents: hasIncidents ? 2 : 0,
        }),
      );
    } catch (error) {
      await reading.end();
      throw error;
    }
  }

  /** The combined progress of all processes. */
  get progress(): ClientProgress {
    const { progress: reads } = this.#readers;
    const { progress: writes } = this.#writers;
    return {
      kind: 'progress',
      acknowledged: reads.acknowledged + writes.acknowledged,
      rejected: reads.rejected + writes.rejected,
      unknown: reads.unknown + writes.unknown,
      reads: reads.reads + writes.reads,
      messages: reads.messages + writes.messages,
      resumes: reads.resumes + writes.resumes,
      watchedRevision: reads.watchedRevision,
      lastAcknowledgedAtMs: Math.max(reads.lastAcknowledgedAtMs, writes.lastAcknowledgedAtMs),
    };
  }

  herd(count: number): Promise<void> {
    return this.#readers.herd(count);
  }

  disconnect(fault: Disconnect): Promise<readonly string[]> {
    return this.#writers.disconnect(fault);
  }

  /** Starts no new work and resolves all writes; watchers keep running. */
  async settle(): Promise<void> {
    await Promise.all([this.#writers.settle(), this.#readers.settle()]);
  }

  /** Stops the processes once their histories are written. */
  async end(): Promise<void> {
    await Promise.all([this.#writers.end(), this.#readers.end()]);
  }
}
