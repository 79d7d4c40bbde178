// A simulated tenant that sends random requests to every API, for its own, another tenant's and
// nonexistent data. Responses are normalized to remove revisions, generations and tokens, which
// depend on other tenants.
import type { ClientOptions } from '@grpc/grpc-js';
import { decode, encode } from 'dns-packet';
import { unaryCalls } from '../../../src/api/call-table.ts';
import { DnsClients, networkViews } from '../../../src/integrations/dns/client-access.ts';
import { Responder } from '../../../src/integrations/dns/responder.ts';
import { ServiceCache } from '../../../src/integrations/dns/service-cache.ts';
import { ServiceFeed } from '../../../src/integrations/dns/service-feed.ts';
import { DnsCounters } from '../../../src/integrations/dns/counters.ts';
import type { FromThread, ToThread } from '../../../src/integrations/dns/thread-messages.ts';
import { Zone } from '../../../src/integrations/dns/zone.ts';
import { systemClock } from '../../../src/programs/server/system-clock.ts';
import { defined } from '../../../src/shared/lib/assert.ts';
import { type Random, seededRandom } from '../../../src/shared/lib/random.ts';
import type { Clock } from '../../../src/core/ports/ports.ts';
import type { RegistryNode } from '../../../src/core/ports/registry-node.ts';
import type { RegistryClient } from '../../../src/shared/schema/gen/rollcall/v1/Registry.ts';
import { rpc, withToken } from '../../support/grpc-client.ts';
import { pollUntil } from '../../support/poll.ts';
import { queryOf } from '../../support/dns-client.ts';
import type { HttpRoute } from './every-call.ts';
import { call, failure } from './grpc/server-fixture.ts';
import type { HttpFixture } from './http/http-fixture.ts';
import { Slicer } from '../../../src/shared/scheduling/time-slicing.ts';

const SERVICES = ['web', 'pay', 'virtual'] as const;
const IDS = ['a', 'b', 'c', 'd', 'e'] as const;
/** All tenants use the same request ids. */
const MAX_REQUEST_IDS = 300;
const METHODS = [
  'register',
  'register',
  'registerBatch',
  'deregister',
  'setStatus',
  'heartbeat',
  'getInstance',
  'listInstances',
  'listServices',
  'explain',
  'history',
  'history',
] as const;

/** The path templates of the call table's reads, as in the OpenAPI document. */
const READS = unaryCalls
  .flatMap(({ routes }) => Object.keys(routes))
  .filter((route) => route.startsWith('GET '))
  .map((route) => route.replace('GET ', '').replaceAll(/:(\w+)/g, '{$1}'));

export interface Exchange {
  readonly what: string;
  readonly result: unknown;
}

interface Rng {
  readonly random: Random;
  readonly one: <T>(from: readonly T[]) => T;
}

function rngOf(seed: number): Rng {
  const random = seededRandom(seed);
  const one = <T>(from: readonly T[]): T => from[random.integer(0, from.length)] as T;
  return { random, one };
}

export class Tenant {
  readonly #http: HttpFixture;
  readonly #registry: RegistryClient;
  readonly #rng: Rng;
  readonly #own: string;
  readonly #other: string;
  readonly #namespaces: readonly string[];
  readonly #headers: Readonly<Record<string, string>>;
  readonly #watched: unknown[] = [];
  readonly #cleanups: (() => void)[] = [];

  /** `own` is this tenant's namespace. `other` belongs to another tenant, which may not exist. */
  constructor(
    http: HttpFixture,
    {
      own,
      other,
      token,
      seed,
    }: Readonly<Record<'own' | 'other' | 'token', string>> & { seed: number },
  ) {
    this.#http = http;
    this.#own = own;
    this.#other = other;
    this.#namespaces = [own, own, own, own, own, other, other, 'nowhere', ''];
    this.#headers = { authorization: `Bearer ${token}` };
    this.#rng = rngOf(seed);
    const options: ClientOptions = {
      ...withToken(token),
    };
    this.#registry = http.env.registry(options);
    for (const namespace of ['*', other]) this.#watch(namespace);
  }

  /** The watch messages received so far, without progress notifications. */
  get watched(): readonly unknown[] {
    return this.#watched;
  }

  /** Makes one call to a random API. */
  async step(): Promise<Exchange> {
    const { one, random } = this.#rng;
    const api = random.integer(0, 10);
    if (api === 0) return this.#callDns();
    const namespace = one(this.#namespaces);
    const id = one(IDS);
    const instance = {
      namespace,
      service_name: one(SERVICES),
      instance_id: id,
      // The only service at the clients' address is their guessed name.
      host: id === 'a' ? '127.0.0.1' : one(['10.0.0.1', '10.0.0.2']),
      port: 80,
      ttl_ms: 600_000,
    };
    const number = random.integer(0, 2 * MAX_REQUEST_IDS);
    const requestId = number < MAX_REQUEST_IDS ? `r${number}` : '';
    return api < 6
      ? this.#callGrpc(one(METHODS), instance, requestId)
      : this.#callHttp(instance, requestId);
  }

  /** Sends every read of the call table, for its own namespace, the other tenant's and all. */
  async readAll(routes: readonly HttpRoute[]): Promise<readonly Exchange[]> {
    const { one } = this.#rng;
    const exchanges: Exchange[] = [];
    for (const template of READS) {
      const route = routes.find(({ method, path }) => method === 'GET' && path === template);
      const names = defined(route, template).parameters.map(({ name }) => name);
      const path = template.replace('{instance_id}', one(IDS)).replace(/{\w+}/, one(SERVICES));
      for (const namespace of names.includes('namespace') ? [this.#own, this.#other, '*'] : ['']) {
        const query = Object.entries({ namespace, diagnose: 'true' }).filter(([name]) =>
          names.includes(name),
        );
        exchanges.push(
          await this.#send('GET', `/v1${path}?${new URLSearchParams(query).toString()}`),
        );
      }
    }
    return exchanges;
  }

  /** Makes one random read through the Consul-compatible API. */
  async readConsul(consul: HttpFixture): Promise<Exchange> {
    const { one } = this.#rng;
    const route = one([
      `health/service/${one(SERVICES)}`,
      `catalog/service/${one(SERVICES)}`,
      'catalog/services',
      'catalog/nodes',
      'catalog/node/ip-10-0-0-1',
      'health/state/any',
      'agent/checks',
    ]);
    const path = `/v1/${route}?ns=${one(this.#namespaces)}`;
    const { status, text } = await consul.send('GET', path, undefined, this.#headers);
    return { what: path, result: { status, body: text.replaceAll(/Index":\d+/g, '') } };
  }

  /** Registers an instance with this id, and resolves once the tenant's watch has reported it. */
  async sync(instance_id: string): Promise<void> {
    const instance = { namespace: this.#own, service_name: 'web', instance_id, host: 'h', port: 1 };
    await rpc(this.#registry, 'register', { instance });
    const isSeen = (): boolean => JSON.stringify(this.#watched.at(-1)).includes(instance_id);
    await pollUntil(isSeen, { what: `the change of ${instance_id}` });
  }

  end(): void {
    for (const end of this.#cleanups) end();
  }

  #watch(namespace: string): void {
    const watch = this.#registry.watch();
    watch.on(
      'data',
      (message: { readonly changes: readonly unknown[]; readonly reset: boolean }) => {
        if (message.changes.length === 0 && !message.reset) return;
        this.#watched.push(redact({ namespace, received: message }));
      },
    );
    watch.on('error', () => undefined);
    watch.write({ selector: { namespace } });
    this.#cleanups.push(() => watch.cancel());
  }

  async #callGrpc(
    method: (typeof METHODS)[number],
    instance: Readonly<Record<string, unknown>>,
    request_id: string,
  ): Promise<Exchange> {
    const { one } = this.#rng;
    const { namespace, instance_id } = instance;
    const wide = one([namespace, '*']);
    const requests = {
      register: { instance, request_id, if_absent: one([false, false, true]) },
      registerBatch: { instances: [instance, { ...instance, instance_id: 'x' }], request_id },
      deregister: { namespace, instance_id, request_id, drain: one([null, { timeout_ms: 1000 }]) },
      setStatus: {
        namespace,
        instance_id,
        request_id,
        ...one([{ status: 'DRAINING' }, { maintenance: 'ON' }]),
      },
      heartbeat: { beats: IDS.map((id) => ({ namespace, instance_id: id })) },
      getInstance: { namespace, instance_id },
      listInstances: {
        selector: { namespace: wide },
        page_size: one([0, 1, 2]),
        read: { consistency: one(['LINEARIZABLE', 'STALE']) },
      },
      listServices: { namespace: wide },
      explain: {
        namespace,
        ...one([
          { instance_id },
          { service_name: 'paw' },
          { service_name: instance['service_name'] },
        ]),
      },
      history: {
        namespace: wide,
        ...one([{}, { instance_id }, { service_name: instance['service_name'] }]),
        page_size: one([0, 3]),
      },
    };
    const request = requests[method];
    const registry = this.#registry;
    const start = registry[method].bind(registry) as (request: unknown, done: unknown) => unknown;
    const pending = call((done) => start(request, done));
    const result = await pending.catch(() => failure(pending));
    return { what: `${method} ${JSON.stringify(request)}`, result: redact(result) };
  }

  async #callHttp(
    instance: Readonly<Record<string, unknown>>,
    requestId: string,
  ): Promise<Exchange> {
    const { namespace, instance_id, service_name } = instance;
    const query = namespace === '' ? '' : `?namespace=${String(namespace)}`;
    const [service, grant] = [String(service_name), `${this.#own}-${String(instance_id)}`];
    const routes: readonly (readonly [string, string, unknown?])[] = [
      ['POST', '/v1/register', instance],
      ['POST', '/v1/register/batch', [instance]],
      ['DELETE', `/v1/instances/${String(instance_id)}${query}`],
      ['PUT', `/v1/heartbeat/${String(instance_id)}${query}`],
      ['PUT', `/v1/heartbeat/${String(instance_id)}`, instance],
      ['GET', `/v1/instances/${String(instance_id)}${query}`],
      ['GET', `/v1/services/${String(service_name)}/instances${query}`],
      ['GET', `/services/*/instances?namespace=*`],
      ['GET', `/v1/services${query}`],
      ['GET', '/v1/services?namespace=*'],
      ['GET', `/v1/explain/${String(instance_id)}x${query}`],
      ['GET', `/v1/explain/${String(instance_id)}${query}`],
      ['GET', `/v1/services/${String(service_name)}/explain${query}`],
      ['GET', '/v1/history?namespace=*&page_size=5'],
      ['GET', `/v1/history?namespace=${String(namespace)}&id=${String(instance_id)}`],
      ['GET', `/v1/history?namespace=${String(namespace)}&service=${String(service_name)}`],
      ['GET', `/v1/services/${service}/instances?namespace=*`],
      ['PUT', `/v1/definitions/virtual${query}`, { selector: { services: ['pay'] } }],
      ['PUT', `/v1/definitions/${service}${query}`, { failover: ['web'], protect: 'on' }],
      ['DELETE', `/v1/definitions/${service}${query}`],
      ['DELETE', `/v1/empty-services/${service}${query}`],
      ['POST', '/v1/protection/preview', { instances: [{ namespace, instance_id }] }],
      ['POST', '/v1/tokens', { name: grant, allow: `read:${this.#own}/${service}` }],
      ['DELETE', `/v1/tokens/${grant}`],
      ['GET', '/v1/prometheus/sd'],
      ['GET', '/v1/cluster'],
      ['GET', '/v1/tokens'],
      ['GET', '/metrics'],
    ];
    const [method, path, body] = this.#rng.one(routes);
    return this.#send(method, path, body, requestId);
  }

  async #send(method: string, path: string, body?: unknown, requestId = ''): Promise<Exchange> {
    const key = requestId === '' ? {} : { 'idempotency-key': requestId };
    const { status, text } = await this.#http.send(method, path, body, {
      ...this.#headers,
      ...key,
    });
    const isJson = /^[[{]/.test(text);
    const result = { status, body: isJson ? redact(JSON.parse(text)) : text };
    return { what: `${method} ${path} ${JSON.stringify(body ?? '')}`, result };
  }

  #callDns(): Exchange {
    const { one } = this.#rng;
    const namespace = one(this.#namespaces) || 'default';
    const above = one(['svc.cluster.local', 'addr.cluster.local']);
    const service = one(SERVICES);
    const name = one([
      `${service}.${namespace}.${above}`,
      `${namespace}.${above}`,
      `_x._tcp.${service}.${namespace}.${above}`,
      `${service}.virtual.${namespace}.${above}`,
      one([`${service}.service.consul`, `_${service}._tcp.consul`, 'consul.service.consul']),
      one(['ip-10-0-0-1.node.consul', 'ip-10-0-0-2.node.dc1.consul', 'service.consul']),
    ]);
    const type = one(['A', 'SRV', 'TXT'] as const);
    const { answers, rcode, authorities } = resolveDns(this.#http.env.node, name, type);
    // The serial is the revision.
    const owners = (authorities ?? []).map((record) => record.type);
    return { what: `${type} ${name}`, result: { answers, rcode, owners } };
  }
}

const noop = (): void => undefined;

/** Resolves a query from 127.0.0.1 as the DNS server would, without caching. */
function resolveDns(node: RegistryNode, name: string, type: 'A' | 'SRV' | 'TXT') {
  const deferred: (() => void)[] = [];
  const defer = (callback: () => void): void => void deferred.push(callback);
  const clock: Clock = { ...systemClock, now: () => 0, after: () => noop, defer };
  const toThread = (message: ToThread): void => {
    if (message.kind === 'updates') services.update(message.updates);
  };
  const fromThread = (message: FromThread): void => {
    if (message.kind === 'lookup') feed.lookUp(message.lookups);
  };
  const { registry, watches, containers } = node;
  const source = {
    registry,
    watches,
    containers,
    slicer: new Slicer(clock),
    status: () => node.status(),
  };
  const feed = new ServiceFeed({ node: source, clock, send: toThread });
  const zone = new Zone('cluster.local');
  const services = new ServiceCache({ clock, zone, send: fromThread });
  const clients = new DnsClients();
  const { grants } = node.registry;
  clients.update({ requiresGrant: grants.enabled, networks: networkViews(grants.networks, 0) });
  const responder = new Responder({
    clock,
    zone,
    consulDatacenter: 'dc1',
    services,
    clients,
    counters: new DnsCounters(),
    onPartial: noop,
  });
  responder.serving = true;
  const client = {
    transport: 'udp',
    rotationOffset: 0,
    isRateLimited: false,
    address: '127.0.0.1',
    localAddress: '',
  } as const;
  const query = encode(queryOf(name, type));
  let reply = responder.respond(query, client);
  if (reply !== undefined && 'lookup' in reply) {
    services.whenReady(reply.lookup, () => {
      reply = responder.respond(query, client);
    });
  }
  for (const callback of deferred) callback();
  feed.stop(0);
  if (!(reply instanceof Buffer)) throw new Error('the query got no response');
  return decode(reply) as ReturnType<typeof decode> & { readonly rcode: string };
}

/** Only the presence of these fields is recorded. */
const VOLATILE =
  /^(?:(?:min_)?revision|generations?|resume_token|next_page_token|\w*_?at_ms|last_heartbeat_ms|age_ms|token|last_lookup_ms|observed_since_ms|\w*_index|term|log_bytes|state_bytes|disk_free_bytes|scrubbed_records|message)$/;

function redact(result: unknown): unknown {
  if (typeof result === 'string') {
    const noAges = result.replaceAll(/\d+ \w+ ago(?: \([^)]*\))?/g, 'once');
    return noAges.replaceAll(/\b(generation|is) \d+/g, '$1 N');
  }
  if (Array.isArray(result)) return result.map(redact);
  if (typeof result !== 'object' || result === null) return result;
  return Object.fromEntries(
    Object.entries(result).map(([key, value]) => {
      if (!VOLATILE.test(key)) return [key, redact(value)];
      return [key, key === 'message' ? redact(String(value)) : Boolean(value)];
    }),
  );
}
