// The clients that have read Consul's KV store and found it empty, for the node's status.
import type { Clock } from '../../../core/ports/ports.ts';
import { utcMinute } from '../../../shared/model/grant-expiry.ts';

/** An application may read its configuration only once, at its start. */
const RETENTION_MS = 24 * 3_600_000;
const MAX_CLIENTS = 16;
const MAX_KEYS = 8;

interface Reads {
  readonly keys: readonly string[];
  readonly hasMoreKeys: boolean;
  readonly lastUnixMs: number;
}

export const KV_REMEDY =
  'Rollcall has no KV store, so the client may be missing its configuration: ' +
  'set --consul-upstream to forward such requests to Consul';

export class KvReads {
  readonly #clock: Pick<Clock, 'unixNow'>;
  /** By the client's address, with the latest reader last. */
  readonly #clients = new Map<string, Reads>();

  constructor(clock: Pick<Clock, 'unixNow'>) {
    this.#clock = clock;
  }

  /** `key` must be short and printable. */
  add(client: string, key: string): void {
    const earlier = this.#clients.get(client);
    const { keys = [], hasMoreKeys = false } = earlier && this.#isRecent(earlier) ? earlier : {};
    const all = keys.includes(key) ? keys : [...keys, key];
    this.#clients.delete(client);
    this.#clients.set(client, {
      keys: all.slice(-MAX_KEYS),
      hasMoreKeys: hasMoreKeys || all.length > MAX_KEYS,
      lastUnixMs: this.#clock.unixNow(),
    });
    const [oldest = ''] = this.#clients.keys();
    if (this.#clients.size > MAX_CLIENTS) this.#clients.delete(oldest);
  }

  /** One sentence per client. */
  warnings(): readonly string[] {
    return [...this.#clients]
      .filter(([, reads]) => this.#isRecent(reads))
      .map(([client, { keys, hasMoreKeys, lastUnixMs }]) => {
        const list = keys.map((key) => `"${key}"`).join(', ') + (hasMoreKeys ? ' and more' : '');
        return `${client} read ${list} from Consul's KV store, last at ${utcMinute(lastUnixMs)} UTC. ${KV_REMEDY}`;
      });
  }

  #isRecent({ lastUnixMs }: Reads): boolean {
    return this.#clock.unixNow() - lastUnixMs < RETENTION_MS;
  }
}
