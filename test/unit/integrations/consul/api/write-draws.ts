// Draws requests for every RPC and every write route. Native requests are filled by field name, from
// names that collide with those of other tenants.
import type { Random } from '../../../../../src/shared/lib/random.ts';
import type { MessageSchema } from '../../../../../src/shared/schema/message-schemas.ts';
import { NODES, nodeInstance } from './access-fixture.ts';

type Draw = () => unknown;

const ADDRESSES = [11, 12, 13, 20, 21, 66].map((last) => `127.0.0.${last}`);
const NODE_NAMES = ['db-1', 'DB-1', 'ext', 'stated', 'mine', 'ip-127-0-0-11', 'ip-127-0-0-13'];
/** The server's node name, and one that the other team uses only later. */
export const [SERVER_NODE, UNUSED_NODE] = ['n1', 'unused'];
/** Only drawn requests have this address. */
export const DRAWN_ADDRESS = '127.0.0.99';
const AGENTS = ['127.0.0.11', '127.0.0.12', '127.0.0.13', 'ext', 'stated'];
const SERVICES = ['app', 'app', 'app', 'ledger', 'pg', 'billing', 'vault', NODES];
const SERVICE_IDS = ['app', 'app', 'ledger', 'pg', 'cache', 'mirror', `${NODES}:a`];
const CHECK_IDS = ['disk', 'beat', 'up', '_node_maintenance', '_service_maintenance:ledger'];
const INSTANCE_IDS = [
  'a',
  'billing',
  'vault',
  'ledger:127.0.0.11',
  'pg:ext',
  'cache:stated',
].concat(AGENTS.flatMap((agent) => [`${NODES}:${agent}`, `app:${agent}`]));

export class WriteDraws {
  readonly #random: Random;

  constructor(random: Random) {
    this.#random = random;
  }

  pick<T>(values: readonly T[]): T {
    return values[this.#random.integer(0, values.length)] as T;
  }

  maybe<T>(value: T, chance = 0.5): T | undefined {
    return this.#random.next() < chance ? value : undefined;
  }

  address = (): string => this.pick(ADDRESSES);

  #instance = (): object => {
    const agent = this.pick(AGENTS);
    const details = {
      node: this.maybe({
        name: this.pick(NODE_NAMES),
        address: this.maybe(this.address()),
        taggedAddresses: this.maybe({ wan: DRAWN_ADDRESS }, 0.3),
      }),
      taggedFor: this.maybe(this.pick([[], ['app'], ['l*']])),
      addressFor: this.maybe(this.pick([[], ['app'], ['l*']])),
      checks: this.maybe({ up: { ofNode: true } }, 0.2),
    };
    const host = this.maybe(this.address()) ?? agent;
    const checks = this.maybe([{ name: 'up', reported: {}, initial_status: 'CRITICAL' }]);
    const onAgent = { ...nodeInstance(agent, host, details), checks };
    const source = this.pick(['consul', 'consul-mirror', 'other']);
    const own = { namespace: this.maybe('shop', 0.2), service_name: 'app', port: 80 };
    return this.pick([
      onAgent,
      { ...onAgent, instance_id: this.pick(INSTANCE_IDS) },
      { ...onAgent, ...own, instance_id: `app:${agent}`, origin: { ...onAgent.origin, source } },
      { ...own, instance_id: 'a', host: this.address() },
      { ...own, service_name: this.pick(SERVICES), instance_id: this.pick(INSTANCE_IDS), host },
    ]);
  };

  #beat = (): object => ({ instance_id: this.pick(INSTANCE_IDS) });

  readonly #fields: Readonly<Record<string, Draw>> = {
    namespace: () => this.pick(['default', 'default', 'default', 'shop']),
    instance: this.#instance,
    instances: () => [this.#instance(), this.#instance()].slice(this.pick([0, 1])),
    instance_id: () => this.pick(INSTANCE_IDS),
    beats: () => [this.#beat()],
    name: () => this.pick(SERVICES),
    service_name: () => this.maybe(this.pick(SERVICES), 0.7),
    agent: () => this.pick(AGENTS),
    check: () => this.pick(CHECK_IDS.slice(0, 3)),
    force: () => this.pick([true, false]),
    allow: () => ['all:*'],
    failover: () => this.maybe([this.pick(SERVICES)]),
    selector: () => ({ services: [this.pick(SERVICES)] }),
    definition: () => ({
      name: this.pick(SERVICES),
      selector: { services: [this.pick(SERVICES)] },
    }),
    member: () => ({ node_id: 'n2', peer_address: '127.0.0.1:1', client_address: '127.0.0.1:2' }),
    node_id: () => 'n2',
  };

  field(name: string, schema?: MessageSchema): unknown {
    // gRPC knows an enum's values only in upper case.
    const values = schema?.enum?.map((value) => value.toUpperCase());
    return this.#fields[name]?.() ?? (values && this.maybe(this.pick(values), 0.8));
  }

  message({ properties = {} }: MessageSchema): Record<string, unknown> {
    // The HTTP routes also accept an instance as the whole body.
    if ('host' in properties) return { ...this.#instance() };
    // The body of a batch has several forms, and so no properties.
    if (Object.keys(properties).length === 0) return { instances: this.field('instances') };
    return Object.fromEntries(
      Object.entries(properties).map(([name, schema]) => [name, this.field(name, schema)]),
    );
  }

  consulId = (kind: string): string => this.pick(kind === 'check id' ? CHECK_IDS : SERVICE_IDS);

  consulQuery(): string {
    const bind = this.pick(['', '', '&bind', `&bind=${this.address()}`]);
    return `enable=${this.pick([true, false])}&force${bind}${this.maybe('&ns=shop', 0.1) ?? ''}`;
  }

  #check = () => ({
    Name: this.pick(CHECK_IDS.slice(0, 3)),
    Status: this.pick(['passing', 'critical']),
    ServiceID: this.maybe(this.pick(SERVICE_IDS), 0.3),
  });

  #service = () => ({
    ID: this.maybe(this.pick(SERVICE_IDS), 0.3),
    Address: this.maybe(this.address()),
    Port: 80,
  });

  /** By path. The Consul routes have no schema. */
  readonly consulBodies: Readonly<Record<string, Draw>> = {
    '/agent/service/register': () => ({ Name: this.pick(SERVICES), ...this.#service() }),
    '/agent/check/register': () => ({ ...this.#check(), TTL: '1h' }),
    '/agent/check/update': () => ({ Status: this.pick(['passing', 'critical']) }),
    '/catalog/register': () => ({
      Node: this.pick(NODE_NAMES),
      ID: this.maybe(this.pick(['id-db', 'id-ext']), 0.2),
      Address: this.address(),
      TaggedAddresses: this.maybe({ wan: DRAWN_ADDRESS }),
      SkipNodeUpdate: this.maybe(true, 0.2),
      Service: this.maybe({ Service: this.pick(SERVICES), ...this.#service() }),
      Check: this.maybe(this.#check()),
    }),
    '/catalog/deregister': () => ({
      Node: this.pick(NODE_NAMES),
      ServiceID: this.maybe(this.pick(SERVICE_IDS), 0.3),
      CheckID: this.maybe(this.pick(CHECK_IDS), 0.3),
    }),
  };
}

/** Each way to describe a node under a name. A random request rarely has the right combination. */
export function* nodeClaims(name: string): Generator<{ path: string; body: object }> {
  const [agent, tagged] = ['127.0.0.12', { wan: DRAWN_ADDRESS }];
  for (const Address of [agent, '127.0.0.22']) {
    const body = { Node: name, Address, TaggedAddresses: tagged };
    yield { path: 'catalog/register', body: { ...body, Service: { Service: 'app' } } };
    for (const query of ['', `?bind=${agent}`])
      yield { path: `catalog/register${query}`, body: { ...body, Check: { Name: 'down' } } };
  }
  const checks = [{ name: 'down', reported: {}, initial_status: 'CRITICAL' }];
  for (const details of [{}, { nameFor: ['*'] }, { node: { name, taggedAddresses: tagged } }]) {
    const instance = nodeInstance(agent, agent, { node: { name }, ...details });
    yield { path: 'register', body: { ...instance, checks } };
  }
}
