// Collects in the DNS thread which addresses query which services, and reports them once a second.
import { keyedClient, type LookupRecorder } from '../../core/ports/callers.ts';
import type { Clock } from '../../core/ports/ports.ts';
import type { Steps } from '../../shared/scheduling/time-slicing.ts';
import { canonicalIp } from '../../shared/model/routing/endpoint.ts';
import type { Lookup, QueryReport } from './thread-messages.ts';

interface Queries {
  /** Lookup keys, each with the kind of lookup and the service. */
  readonly keys: Set<string>;
  missing: number;
}

const REPORT_MS = 1000;
/** Limits on the pairs of address and service in one report. */
const MAX_PAIRS = { existing: 20_000, missing: 1000 };
const MAX_MISSING_PER_ADDRESS = 100;
const PAIRS_PER_STEP = 64;

export class QueriedServices {
  readonly #clock: Clock;
  readonly #send: (report: QueryReport) => void;
  readonly #byAddress = new Map<string, Queries>();
  readonly #dropped = new Set<QueryReport['dropped'][number]>();
  #pairs = { existing: 0, missing: 0 };
  #cancelReport: (() => void) | undefined;

  constructor(clock: Clock, send: (report: QueryReport) => void) {
    this.#clock = clock;
    this.#send = send;
  }

  add(address: string | undefined, lookup: Lookup, exists: boolean): void {
    if (address === undefined || !('service' in lookup)) return;
    const known = this.#byAddress.get(address);
    if (known?.keys.has(lookup.key) === true) return;
    const kind = exists ? 'existing' : 'missing';
    const hasShare = !exists && known?.missing === MAX_MISSING_PER_ADDRESS;
    if (hasShare || this.#pairs[kind] === MAX_PAIRS[kind]) return void this.#dropped.add(kind);
    const queries = known ?? { keys: new Set<string>(), missing: 0 };
    queries.keys.add(lookup.key);
    if (!exists) queries.missing++;
    this.#pairs[kind]++;
    this.#byAddress.set(address, queries);
    this.#cancelReport ??= this.#clock.after(REPORT_MS, () => this.#report());
  }

  stop(): void {
    this.#cancelReport?.();
    this.#cancelReport = () => {};
  }

  #report(): void {
    const lines = Array.from(this.#byAddress, ([address, { keys }]) =>
      [address, ...keys].join(' '),
    );
    this.#send({ kind: 'queried', lines, dropped: [...this.#dropped] });
    this.#byAddress.clear();
    this.#dropped.clear();
    this.#pairs = { existing: 0, missing: 0 };
    this.#cancelReport = undefined;
  }
}

/** Runs on the main thread. */
export function* recordQueries(
  lookups: LookupRecorder,
  { lines, dropped }: QueryReport,
): Steps<void> {
  for (const kind of dropped) lookups.markEvicted(kind);
  let pairs = 0;
  for (const line of lines) {
    const [source = '', ...words] = line.split(' ');
    // Copied, because a slice would keep the whole line in memory.
    const address = Buffer.from(canonicalIp(source) ?? source).toString();
    const [native, consul] = (['dns', 'consul-dns'] as const).map((api) =>
      keyedClient({ name: '', principal: '', address, api, software: '' }),
    );
    for (let at = 0; at < words.length; at += 3) {
      const client = words[at] === 'consul-service' ? consul : native;
      if (client !== undefined) lookups.record(client, words[at + 1] ?? '', words[at + 2] ?? '');
      if (++pairs % PAIRS_PER_STEP === 0) yield PAIRS_PER_STEP;
    }
  }
}
