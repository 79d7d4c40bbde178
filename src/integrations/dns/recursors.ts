// Runs on the main thread: resolves the host names of instances through `--consul-recursors`.
import { Resolver } from 'node:dns/promises';
import type { Lookup, LookupResult } from './thread-messages.ts';

/** For each server. Stub resolvers give up after 5 s. */
const TIMEOUT_MS = 1000;

export class Recursors {
  readonly #resolver = new Resolver({ timeout: TIMEOUT_MS, tries: 1 });
  readonly #onResult: (result: LookupResult) => void;
  #isStopped = false;

  constructor(servers: readonly string[], onResult: (result: LookupResult) => void) {
    this.#resolver.setServers(servers);
    this.#onResult = onResult;
  }

  /** After any failure the result has no addresses, and the client gets the CNAME record alone. */
  async find({ key, host, family }: Extract<Lookup, { readonly kind: 'external' }>): Promise<void> {
    const query = family === 4 ? this.#resolver.resolve4(host) : this.#resolver.resolve6(host);
    const hosts = (await query.catch(() => [])).map((one) => ({ id: one, host: one, port: 0 }));
    if (!this.#isStopped) this.#onResult({ kind: 'result', key, exists: true, hosts });
  }

  stop(): void {
    this.#isStopped = true;
    this.#resolver.cancel();
  }
}
