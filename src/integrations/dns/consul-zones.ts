// Serves the domains of the Consul zone, and follows their CNAME records. A stub resolver does not
// follow one itself, so a response without the target's address would fail the lookup.
import type { ConsulDnsSettings } from '../../shared/config/consul-settings.ts';
import { defined } from '../../shared/lib/assert.ts';
import { seededRandom } from '../../shared/lib/random.ts';
import type { View } from '../../core/registry/index.ts';
import { CONSUL_ZONE } from './consul-names.ts';
import { CONSUL_TTL_SECONDS } from './consul-records.ts';
import { ConsulResolver } from './consul-resolver.ts';
import { type Answer, firstRecord, NO_RECORDS } from './records.ts';
import { type Reply, ReplyWriter } from './reply.ts';
import type { Outcome, Pending, Query, Resolver } from './resolver.ts';
import type { ServiceCache } from './service-cache.ts';
import { RCODE, RR_TYPE } from './wire.ts';

interface Domain {
  readonly resolver: ConsulResolver;
  readonly writer: ReplyWriter;
}

/** HAProxy's usual configuration for Consul accepts this much, and does not retry over TCP. */
const MAX_UDP_BYTES = 8192;
const POLICY = {
  negativeTtlSeconds: CONSUL_TTL_SECONDS,
  truncatesTcp: true,
  maxUdpBytes: MAX_UDP_BYTES,
};
const MAX_ROTATION = 2 ** 30;
const MAX_ALIASES = 4;

export class ConsulZones {
  readonly #main: Domain;
  /** Longest first, because one may be inside the other. */
  readonly #domains: readonly Domain[];
  readonly #native: Resolver;
  readonly #hasRecursors: boolean;
  /** A counter would give a client that alternates between two queries only half of the orders. */
  readonly #rotations = seededRandom(1);

  constructor(
    datacenter: string,
    settings: ConsulDnsSettings | undefined,
    services: ServiceCache,
    native: Resolver,
  ) {
    const { domains = [CONSUL_ZONE], recursors = [] } = settings ?? {};
    const all = domains.map((domain) => {
      const resolver = new ConsulResolver(domain, datacenter, services);
      return { resolver, writer: new ReplyWriter(resolver.zone, POLICY) };
    });
    this.#main = defined(all[0], 'the zone has a domain');
    this.#domains = all.toSorted(
      (a, b) => b.resolver.zone.name.length - a.resolver.zone.name.length,
    );
    this.#native = native;
    this.#hasRecursors = recursors.length > 0;
  }

  /** Consul's clients rely on a different order in each response for load balancing. */
  nextRotation(): number {
    return this.#rotations.integer(0, MAX_ROTATION);
  }

  /** The main domain for a name outside the zone. */
  domainOf(name: string): Domain {
    return this.#domains.find(({ resolver }) => name.endsWith(resolver.zone.name)) ?? this.#main;
  }

  /** `earlier`: the result of the previous attempt at this query. */
  find(query: Query, nowMs: number, view: View | undefined, earlier?: Pending): Outcome {
    if (earlier?.aliases !== undefined) return this.#follow(query, nowMs, view, earlier.aliases);
    const { resolver } = this.domainOf(query.name);
    const reply = resolver.find(query, nowMs, view);
    if (reply === 'refused') return resolver.findReverse(query, nowMs, view);
    const target = typeof reply !== 'string' && 'answer' in reply && this.#targetOf(reply.answer);
    return target ? this.#follow(query, nowMs, view, [target]) : reply;
  }

  #targetOf(answer: Answer): string | undefined {
    return answer.targets?.[firstRecord(answer, this.nextRotation())]?.toLowerCase();
  }

  /** Resolves the last of the aliases. A service can name itself, so the chain is bounded. */
  #follow(
    query: Query,
    nowMs: number,
    view: View | undefined,
    aliases: readonly string[],
  ): Outcome {
    const name = aliases.at(-1) ?? '';
    const bare: Reply = { code: RCODE.noError, answer: NO_RECORDS, soa: 'none', aliases };
    const isLoop = name === query.name || aliases.indexOf(name) < aliases.length - 1;
    if (isLoop || (query.type !== RR_TYPE.a && query.type !== RR_TYPE.aaaa)) return bare;
    const next = { ...query, name };
    const { resolver } = this.domainOf(name);
    let reply: Outcome = this.#native.find(next, nowMs, view);
    if (reply === 'refused') reply = resolver.find(next, nowMs, view);
    if (reply === 'refused' && this.#hasRecursors) reply = resolver.findExternal(next, nowMs);
    if (typeof reply === 'string') return reply === 'denied' ? reply : bare;
    if ('lookup' in reply) return { ...reply, aliases };
    const target = this.#targetOf(reply.answer);
    if (target === undefined) return { ...bare, answer: reply.answer };
    return aliases.length === MAX_ALIASES
      ? bare
      : this.#follow(query, nowMs, view, [...aliases, target]);
  }
}
