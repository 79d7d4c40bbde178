// All watchers of a process. They open before its first write and stay open until the end.
import { seededRandom } from '../../../../src/shared/lib/random.ts';
import { pollUntil } from '../../poll.ts';
import type { ClientContext } from './client-context.ts';
import { SERVICES } from './targets.ts';
import { openOverGrpc, openOverHttp } from './watch-call.ts';
import { Watcher } from './watcher.ts';

const FIRST_STATE_TIMEOUT_MS = 30_000;

export class Watchers {
  readonly #all: readonly Watcher[];
  /** The unfiltered watchers. */
  readonly #unfiltered: readonly Watcher[];

  /** Every third watcher of each kind follows a single service. */
  constructor(ctx: ClientContext) {
    const {
      name,
      watchers,
      stuckWatchers,
      eventWatchers,
      callers,
      httpAddresses = [],
      seed,
    } = ctx.settings;
    const overGrpc = { open: openOverGrpc, endpoints: ctx.nodes.endpoints };
    const overHttp = { open: openOverHttp, endpoints: httpAddresses };
    const kinds = [
      { called: 'watcher', count: watchers, ...overGrpc, sticks: () => false },
      { called: 'caller', count: callers, ...overGrpc, sticks: () => false },
      { called: 'stuck', count: stuckWatchers, ...overGrpc, sticks: () => true },
      {
        called: 'events',
        count: eventWatchers,
        ...overHttp,
        sticks: (number: number) => number % 2 === 1,
      },
    ];
    const each = kinds.flatMap(({ count, ...kind }) =>
      Array.from({ length: count }, (_, number) => ({ ...kind, number })),
    );
    this.#all = each.map(({ called, number, open, endpoints, sticks }, position) => {
      const service = number % 3 === 2 ? SERVICES[position % SERVICES.length] : undefined;
      return new Watcher(ctx, {
        name: `${name}.${called}${number}`,
        random: seededRandom(seed + 104_729 * (position + 1)),
        service,
        sticks: sticks(number),
        acknowledges: called === 'caller',
        open,
        endpoints,
        first: position,
      });
    });
    this.#unfiltered = this.#all.filter(({ service }) => service === undefined);
  }

  /** Resolves once each watcher has its initial state. */
  ready(): Promise<void> {
    return pollUntil(() => this.#all.every(({ revision }) => revision >= 0), {
      what: 'the first state of every watcher',
      timeoutMs: FIRST_STATE_TIMEOUT_MS,
    });
  }

  /** The revision that all unfiltered watchers have reached; 0 if there are none. */
  get revision(): number {
    return this.#unfiltered.length === 0
      ? 0
      : Math.min(...this.#unfiltered.map(({ revision }) => revision));
  }

  /** The state of any unfiltered watcher that has a complete one. */
  anyState(): ReturnType<Watcher['snapshot']> {
    for (const watcher of this.#unfiltered) {
      const snapshot = watcher.snapshot();
      if (snapshot !== undefined) return snapshot;
    }
    return undefined;
  }

  close(): void {
    for (const watcher of this.#all) watcher.close();
  }
}
