// Generates the seeded request sequences. The pools are small, so that requests often meet.
import { defined } from '../../../../src/shared/lib/assert.ts';
import { type Random, seededRandom } from '../../../../src/shared/lib/random.ts';
import { AGENT, get, isObject, put, type Request } from './differential-http.ts';

export type Step =
  | { readonly kind: 'read'; readonly request: Request }
  /** `watched` is read by a blocking query during the write. */
  | { readonly kind: 'write'; readonly request: Request; readonly watched: string }
  /** Changes the status that the target of the HTTP checks returns. */
  | { readonly kind: 'target'; readonly status: number; readonly watched: string };

/** Service IDs, with their usual names. */
export const SERVICES: Readonly<Record<string, string>> = {
  web: 'web',
  'web-2': 'web',
  'Order_Api:8080': 'Order_Api',
  'a/b c%é': 'db.v1',
};
const NAMES = [...new Set(Object.values(SERVICES))];
export const NODES: Readonly<Record<string, object>> = {
  'node-a': {
    ID: '11111111-2222-3333-4444-555555555555',
    Address: '127.0.0.21',
    NodeMeta: { rack: 'r1', url: 'a:b' },
    TaggedAddresses: { wan: '127.0.0.31' },
  },
  'Node.B': { Address: '127.0.0.22' },
};
const TAGS = ['v1', 'V2', 'a.b=c d', ''];
const STATUSES = ['passing', 'warning', 'critical'];

/** Selectors by kind of item. Each has the values that it is compared with. */
const service = (prefix: string, name: string): Readonly<Record<string, readonly string[]>> => ({
  [`${prefix}ID`]: ['web', 'web-2'],
  [`${prefix}${name}`]: NAMES,
  [`${prefix}Port`]: ['0', '80'],
  [`${prefix}Tags`]: ['v1', 'v2', 'V2'],
  [`${prefix}Meta`]: ['env', 'other'],
  [`${prefix}Meta.env`]: ['prod', 'Prod'],
  [`${prefix}Meta["a-b"]`]: ['1'],
  [`${prefix}Weights.Passing`]: ['1', '3'],
});
const CHECK = { Status: STATUSES, ServiceName: NAMES, Node: ['node-a'] };
const SELECTORS = {
  service: service('', 'Service'),
  flat: { ...service('Service', 'Name'), Node: ['node-a', AGENT], 'NodeMeta.rack': ['r1'] },
  entry: { ...service('Service.', 'Service'), 'Checks.Status': STATUSES, 'Node.Meta.rack': ['r1'] },
  check: CHECK,
  node: { Node: ['node-a', 'Node.B'], Address: ['127.0.0.22'], 'Meta.rack': ['r1'] },
};

const escaped = encodeURIComponent;

export class Generator {
  readonly #random: Random;
  readonly #target: string;
  /** The name under which the agent has each service ID. */
  readonly #names = new Map<string, unknown>();
  #notes = 0;
  #lastWrite: Extract<Step, { kind: 'write' }> | undefined;

  /** `target` is the address of the server that HTTP and TCP checks probe. */
  constructor(seed: number, target: string) {
    this.#random = seededRandom(seed);
    this.#target = target;
  }

  next(): Step {
    if (this.#chance(0.5)) return { kind: 'read', request: this.#read() };
    const last = this.#lastWrite;
    if (last !== undefined && this.#chance(0.15))
      return { ...last, request: { ...last.request, isRepeat: true } };
    const id = this.#pick(Object.keys(SERVICES));
    const name = this.#chance(0.7) ? SERVICES[id] : this.#pick(NAMES);
    const watched = this.#chance(0.8)
      ? `${this.#pick(['health', 'health', 'catalog'])}/service/${name}`
      : this.#pick(['catalog/services', 'health/state/any']);
    if (this.#chance(0.03)) return { kind: 'target', status: this.#pick([200, 429, 503]), watched };
    const request = this.#chance(0.75) ? this.#agentWrite(id) : this.#catalogWrite(id);
    this.#lastWrite = {
      kind: 'write',
      request: { ...request, body: this.#recased(request.body) },
      watched,
    };
    return this.#lastWrite;
  }

  #chance(probability: number): boolean {
    return this.#random.next() < probability;
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#random.integer(0, items.length)] as T;
  }

  #maybe<T>(...values: readonly T[]): T | undefined {
    return this.#chance(0.5) ? this.#pick(values) : undefined;
  }

  #some<T>(max: number, make: () => T): T[] {
    return Array.from({ length: this.#random.integer(0, max + 1) }, make);
  }

  #note(): string {
    this.#notes += 1;
    return `note ${this.#notes} & "é"`;
  }

  #recased(body: unknown): unknown {
    if (!isObject(body) || this.#chance(0.7)) return body;
    const isLower = this.#chance(0.7);
    const recase = (key: string): string => (isLower ? key.toLowerCase() : key.toUpperCase());
    return Object.fromEntries(Object.entries(body).map(([key, value]) => [recase(key), value]));
  }

  #service(id: string, nameKey: string, name = SERVICES[id]): object {
    return {
      ID: id === name ? this.#maybe(id, '') : id,
      [nameKey]: name,
      Address: this.#maybe('127.0.0.5', '::1', 'LocalHost', '', null),
      Port: this.#maybe(80, 80, 65_535, 0, null),
      Tags: this.#maybe(
        this.#some(3, () => this.#pick(TAGS)),
        this.#maybe(['v1'], null),
      ),
      Meta: this.#maybe<object | null>({ env: 'prod' }, { env: '', 'a-b': '1' }, {}, null),
      Weights: this.#maybe({ Passing: 3, Warning: 2 }, { Passing: 1000, Warning: 0 }, null),
      EnableTagOverride: this.#maybe(false),
      TaggedAddresses: this.#maybe({ wan: { Address: '127.0.0.6', Port: 1 } }, null),
    };
  }

  /** An active check has its own id for each target, and its Notes name that target. */
  #check(id: string): object {
    const Status = this.#maybe(...STATUSES, '');
    if (this.#chance(0.9)) {
      const CheckID = this.#chance(0.3) ? `ttl ${id}` : undefined;
      const [Name, Notes] = [this.#maybe('Alive'), this.#maybe('A note')];
      return { CheckID, Name, Notes, Status, TTL: this.#pick(['1h', '90m30s', 3.6e12]) };
    }
    const Notes = this.#pick(['tcp', 'status', 'redirect']);
    const target =
      Notes === 'tcp' ? { TCP: this.#target } : { HTTP: `http://${this.#target}/${Notes}` };
    return { CheckID: `${Notes} ${id}`, Notes, Status, Interval: '1s', ...target };
  }

  #agentWrite(id: string): Request {
    const checkId = escaped(
      this.#pick([`service:${id}`, `service:${id}`, `service:${id}:1`, `ttl ${id}`]),
    );
    const register = (): Request => {
      const checks = this.#pick([
        {},
        { Check: this.#pick([{}, null]), Checks: this.#maybe([], null) },
        { Check: this.#check(id) },
        { Check: this.#check(id) },
        { Check: this.#maybe(this.#check(id)), Checks: [this.#check(id)] },
      ]);
      const name = this.#chance(0.95) ? SERVICES[id] : this.#pick(NAMES);
      // After a rename, Consul would list the kept checks under the old name.
      const isRenamed = (this.#names.get(id) ?? name) !== name;
      this.#names.set(id, name);
      const replaces = isRenamed || this.#chance(0.4);
      const query = replaces ? `?replace-existing-checks${this.#pick(['', '=true'])}` : '';
      return put(`agent/service/register${query}`, {
        ...this.#service(id, 'Name', name),
        ...checks,
      });
    };
    const report = (): Request => {
      const note = this.#maybe(`?note=${escaped(this.#note())}`) ?? '';
      return put(`agent/check/${this.#pick(['pass', 'pass', 'warn', 'fail'])}/${checkId}${note}`);
    };
    const registerCheck = (): Request => {
      const check = this.#check(id);
      const ID = isObject(check) ? (check['CheckID'] ?? `ttl ${id}`) : '';
      return put('agent/check/register', {
        ...check,
        CheckID: undefined,
        ID,
        Name: 'Added',
        ServiceID: id,
      });
    };
    const update = (): Request =>
      put(`agent/check/update/${checkId}`, {
        Status: this.#pick(STATUSES),
        Output: this.#maybe(this.#note()),
      });
    const reason = this.#maybe(`&reason=${escaped(this.#note())}`) ?? '';
    return this.#pick([
      ...Array.from({ length: 6 }, () => register),
      ...Array.from({ length: 4 }, () => report),
      update,
      update,
      registerCheck,
      registerCheck,
      () => put(`agent/check/deregister/${checkId}`),
      () => put(`agent/service/deregister/${escaped(id)}`),
      () => put(`agent/service/maintenance/${escaped(id)}?enable=${this.#chance(0.6)}${reason}`),
      () => put(`agent/maintenance?enable=${this.#chance(0.4)}${reason}`),
    ])();
  }

  #catalogWrite(id: string): Request {
    const Node = this.#pick(Object.keys(NODES));
    const CheckID = `${this.#pick(['c1', 'c2'])} ${id}`;
    if (this.#chance(0.3)) {
      const subject = this.#pick([
        { ServiceID: id },
        { ServiceID: id },
        { CheckID },
        { CheckID },
        {},
      ]);
      return put('catalog/deregister', { Node, ...subject });
    }
    const [Status, Output] = [this.#maybe(...STATUSES), this.#maybe(this.#note())];
    const check = { CheckID, Name: this.#maybe('External'), ServiceID: id, Status, Output };
    const content = this.#chance(0.25)
      ? { Check: check }
      : { Service: this.#service(id, 'Service'), Checks: this.#maybe([check]) };
    const Datacenter = this.#maybe('dc1', '');
    return put('catalog/register', { Node, ...NODES[Node], Datacenter, ...content });
  }

  #filter(kind: keyof typeof SELECTORS, depth = 0): string {
    if (depth < 2 && this.#chance(0.35)) {
      const [a, b] = [this.#filter(kind, depth + 1), this.#filter(kind, depth + 1)];
      return this.#pick([`${a} and ${b}`, `${a} or ${b}`, `(${a} or ${b})`, `not (${a})`]);
    }
    const [selector, values] = this.#pick(Object.entries<readonly string[]>(SELECTORS[kind]));
    const plain = defined(this.#pick(values), 'a selector has values');
    const value = this.#pick([
      `"${plain}"`,
      `\`${plain}\``,
      /^\w+$/.test(plain) ? plain : `"${plain}"`,
    ]);
    const not = this.#pick(['', 'not ']);
    if (/(?:Tags|Meta)$/.test(selector)) {
      const forms = [`${value} ${not}in ${selector}`, `${selector} ${not}contains ${value}`];
      return this.#pick([...forms, `${selector} is ${not}empty`]);
    }
    const comparison = `${selector} ${this.#pick(['==', '!='])} ${value}`;
    if (/Port|Weights|Meta/.test(selector) || this.#chance(0.7)) return comparison;
    return `${selector} ${not}matches "${this.#pick(['^w', '(?i)^[op]', 'ing$'])}"`;
  }

  #read(): Request {
    const id = escaped(this.#pick([...Object.keys(SERVICES), 'unknown']));
    const exactName = this.#pick([...NAMES, 'web', 'unknown']);
    const name = this.#chance(0.1) ? exactName.toUpperCase() : exactName;
    const node = this.#pick([...Object.keys(NODES), AGENT, 'NODE-A', 'unknown']);
    const format = this.#maybe('?format=text') ?? '';
    const [path, kind] = this.#pick<readonly [string, (keyof typeof SELECTORS)?]>([
      ...Array.from({ length: 4 }, () => [`health/service/${name}`, 'entry'] as const),
      [`catalog/service/${name}`, 'flat'],
      [`catalog/service/${name}`, 'flat'],
      [`health/checks/${name}`, 'check'],
      [`health/node/${node}`, 'check'],
      [`health/state/${this.#pick([...STATUSES, 'any'])}`, 'check'],
      ['catalog/services', 'flat'],
      ['catalog/nodes', 'node'],
      [`catalog/node/${node}`, 'service'],
      [`catalog/node-services/${node}`, 'service'],
      ['agent/services', 'service'],
      ['agent/checks', 'check'],
      [`agent/service/${id}`],
      [`agent/health/service/id/${id}${format}`],
      [`agent/health/service/name/${exactName}${format}`],
    ]);
    if (kind === undefined) return get(path);
    const parameters = this.#some(2, () =>
      this.#pick([
        `tag=${escaped(this.#pick([...TAGS, 'v2']))}`,
        `passing${this.#pick(['', '=1', '=true', '=false'])}`,
        `node-meta=${this.#pick(['rack:r1', 'rack:r2', 'url:a:b', 'rack'])}`,
        this.#pick([
          'stale',
          'stale=',
          'consistent',
          'dc=dc1',
          'dc=',
          'index=0&wait=1s',
          'token=',
          'x=y',
        ]),
      ]),
    );
    if (this.#chance(0.5)) parameters.push(`filter=${escaped(this.#filter(kind))}`);
    return get(`${path}?${parameters.join('&')}`);
  }
}
