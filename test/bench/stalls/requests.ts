// Every RPC of the public protos and every route of /openapi.json, as requests to send. A new RPC
// or route is covered without a change here.
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { request as httpRequest } from 'node:http';
import { isAbsolute, join } from 'node:path';
import { encode } from 'dns-packet';
import protobuf from 'protobufjs';
import { splitAddress } from '../../../src/shared/net/address/address.ts';
import { PUBLIC_FILES } from '../../../src/shared/schema/proto-options.ts';
import { queryOf } from '../../support/dns-client.ts';
import { repositoryRoot } from '../../support/repository-root.ts';
import { openConnection } from '../load/grpc-connection.ts';
import { type Fields, hostileBodies } from './catalogue.ts';

export interface Request {
  /** The RPC or route. */
  readonly operation: string;
  readonly variant: string;
  /** Resolves with the outcome, for the progress output, once the whole response has arrived. */
  readonly send: (token: string) => Promise<string>;
}

/** An endless stream has delivered its state after this long without a large message. */
const QUIET_MS = 700;
const LARGE_BYTES = 2048;
const MAX_PAGES = 25;
const MAX_MESSAGE_BYTES = 4 * 1024 * 1024 - 64;
/** Without a name, TransferLeadership would choose a successor. */
const EMPTY = { node_id: 'absent' };
/** Routes that the OpenAPI document leaves out. */
const PAGES = ['/', '/metrics', '/openapi.json', '/healthz', '/readyz'];

const REFLECTION_FILES = ['v1', 'v1alpha'].map((version) =>
  join(
    repositoryRoot(),
    `node_modules/@grpc/reflection/build/proto/grpc/reflection/${version}/reflection.proto`,
  ),
);

const messageOf = (error: unknown): string => String(error).slice(0, 90);

/** Resolves with the first outcome of `start`, or when it has seen nothing large for a while. */
export function untilQuiet(
  start: (seen: (bytes: number) => void, end: (outcome: string) => void) => () => void,
): Promise<string> {
  return new Promise((resolve) => {
    let total = 0;
    const timer = setTimeout(() => end(`${total} bytes`), QUIET_MS);
    const end = (outcome: string): void => {
      clearTimeout(timer);
      resolve(outcome);
      close();
    };
    const close = start((bytes) => {
      total += bytes;
      if (bytes > LARGE_BYTES) timer.refresh();
    }, end);
  });
}

/** The profile's values for this message and those nested in it; undefined if it has none. */
function valuesFor(type: protobuf.Type, fields: Fields): Fields | undefined {
  const entries = type.fieldsArray.flatMap(({ name, resolvedType, repeated }) => {
    const isNested = resolvedType instanceof protobuf.Type && !repeated && name !== 'instance';
    const value = isNested ? valuesFor(resolvedType, fields) : fields[name];
    return value === undefined || (name === 'service_name' && value === '*') ? [] : [[name, value]];
  });
  return entries.length === 0 ? undefined : Object.fromEntries(entries);
}

async function call(
  address: string,
  token: string,
  method: protobuf.Method,
  request: Fields | Buffer,
): Promise<string> {
  const { resolvedRequestType: input, resolvedResponseType: output } = method;
  if (input === null || output === null) throw new Error(`${method.name} is not resolved`);
  const path = `/${method.parent?.fullName.slice(1)}/${method.name}`;
  const bytesOf = (page_token: string): Uint8Array =>
    Buffer.isBuffer(request)
      ? request
      : input.encode(input.fromObject({ ...request, page_token })).finish();
  const connection = openConnection(address, token);
  try {
    if (method.requestStream === true) {
      return await untilQuiet((seen, end) => {
        const stream = connection.stream(
          path,
          ({ length }) => seen(length),
          (error) => end(messageOf(error)),
        );
        stream.write(bytesOf(''));
        return () => stream.close();
      });
    }
    const timeoutMs = method.name === 'Watch' ? QUIET_MS : 60_000;
    for (let pages = 1, pageToken = ''; ; pages++) {
      const response = output.decode(await connection.unary(path, bytesOf(pageToken), timeoutMs));
      pageToken = (response as { next_page_token?: string }).next_page_token ?? '';
      if (pageToken === '' || pages === MAX_PAGES) return `${pages} pages`;
    }
  } catch (error) {
    return messageOf(error);
  } finally {
    connection.close();
  }
}

/**
 * For each kind of field, the largest message that only repeats that field, empty; also inside a
 * nested one.
 */
function floods(type: protobuf.Type, bytes = MAX_MESSAGE_BYTES): (readonly [string, Buffer])[] {
  // Fields of one type cost the same, so one of each is enough.
  const kinds = new Map(
    type.fieldsArray.map((one) => [`${one.type} ${one.repeated} ${one.map}`, one]),
  );
  return [...kinds.values()].flatMap(({ name, id, type: typeName, resolvedType }) => {
    const isNumber = resolvedType instanceof protobuf.Enum || /int|bool/.test(typeName);
    const key = (id << 3) | (isNumber ? 0 : 2);
    const unit = protobuf.Writer.create().uint32(key).uint32(0).finish();
    const own = [`${name} repeated`, Buffer.alloc(bytes - (bytes % unit.length), unit)] as const;
    if (!(resolvedType instanceof protobuf.Type) || bytes < MAX_MESSAGE_BYTES) return [own];
    const nested = floods(resolvedType, bytes - 16).map(([inner, content]) => {
      const message = protobuf.Writer.create().uint32(key).bytes(content).finish();
      return [`${name}.${inner}`, Buffer.from(message)] as const;
    });
    return [own, ...nested];
  });
}

const methodsOf = (namespace: protobuf.NamespaceBase): readonly protobuf.Method[] =>
  namespace.nestedArray.flatMap((nested) => {
    if (nested instanceof protobuf.Service) return nested.methodsArray;
    return nested instanceof protobuf.Namespace ? methodsOf(nested) : [];
  });

export function* grpcRequests(
  address: string,
  profiles: Record<string, Fields>,
): Generator<Request> {
  const root = new protobuf.Root();
  root.resolvePath = (_origin, target) =>
    isAbsolute(target) ? target : join(repositoryRoot(), 'proto', target);
  root.loadSync([...PUBLIC_FILES, ...REFLECTION_FILES], { keepCase: true }).resolveAll();
  for (const method of methodsOf(root)) {
    const type = root.lookupType(method.resolvedRequestType?.fullName ?? '');
    const filled = Object.entries(profiles).map(
      ([name, fields]) => [name, valuesFor(type, fields)] as const,
    );
    for (const [variant, request] of [['empty', EMPTY] as const, ...filled, ...floods(type)]) {
      if (request === undefined) continue;
      const operation = `gRPC ${method.parent?.name}.${method.name}`;
      yield { operation, variant, send: (token) => call(address, token, method, request) };
    }
  }
}

interface Operation {
  readonly parameters?: readonly { readonly name: string; readonly in: string }[];
  readonly requestBody?: unknown;
}

function fetchAll(url: string, method: string, token: string, body?: string): Promise<string> {
  const send = (seen: (bytes: number) => void, end: (outcome: string) => void): (() => void) => {
    const headers = token === '' ? {} : { authorization: `Bearer ${token}` };
    const request = httpRequest(url, { method, headers, agent: false }, (response) => {
      response.on('data', ({ length }: Buffer) => seen(length));
      response.on('close', () =>
        end(`${response.statusCode} ${response.complete ? '' : 'cut off'}`),
      );
    });
    request.on('error', (error) => end(messageOf(error))).end(body);
    return () => request.destroy();
  };
  if (url.includes('/watch')) return untilQuiet(send);
  return new Promise((resolve) => void send(() => undefined, resolve));
}

function urlsOf(path: string, { parameters = [] }: Operation, profiles: Record<string, Fields>) {
  const variants = Object.entries({ empty: {}, ...profiles } as Record<string, Fields>);
  const urls = variants.map(([variant, fields]) => {
    const text = (name: string): string | undefined =>
      typeof fields[name] === 'object' ? undefined : (fields[name] as string | undefined);
    const query = parameters.flatMap(({ name, in: where }) =>
      where === 'query' && text(name) !== undefined ? [[name, String(text(name))]] : [],
    );
    const filled = path.replaceAll(/\{(\w+)\}/g, (_, name: string) => text(name) ?? 'absent');
    return [
      `${filled}?${new URLSearchParams(Object.fromEntries(query)).toString()}`,
      variant,
    ] as const;
  });
  // Variants that give the same URL are sent once.
  return new Map(urls.toReversed());
}

export async function httpRequests(
  address: string,
  profiles: Record<string, Fields>,
): Promise<Request[]> {
  const base = `http://${address}`;
  const document = (await (await fetch(`${base}/openapi.json`)).json()) as {
    readonly paths: Record<string, Record<string, Operation>>;
  };
  const requests: Request[] = [];
  const add = (method: string, path: string, variant: string, url: string, body?: string): void => {
    const send = (token: string): Promise<string> => fetchAll(base + url, method, token, body);
    requests.push({ operation: `${method} ${path}`, variant, send });
  };
  for (const page of PAGES) add('GET', page, 'empty', page);
  for (const [path, operations] of Object.entries(document.paths)) {
    for (const [name, operation] of Object.entries(operations)) {
      const method = name.toUpperCase();
      const urls = urlsOf(`/v1${path}`, operation, profiles);
      for (const [url, variant] of urls) add(method, `/v1${path}`, variant, url);
      if (operation.requestBody === undefined) continue;
      const url = `/v1${path.replaceAll(/\{\w+\}/g, 'absent')}`;
      const bodies = hostileBodies(path.endsWith('/batch') ? 2 ** 20 : 2 ** 16);
      bodies['batch'] = JSON.stringify(profiles['batch']);
      for (const [variant, body] of Object.entries(bodies))
        add(method, `/v1${path}`, variant, url, body);
    }
  }
  return requests;
}

const CONSUL_LISTS =
  `health/service/large health/checks/large catalog/service/large catalog/services
  catalog/nodes catalog/node/absent catalog/node-services/absent health/node/absent health/state/any
  agent/services agent/checks`.split(/\s+/);
const CONSUL_LOOKUPS = `status/leader status/peers agent/self agent/service/absent kv/absent
  agent/health/service/id/absent agent/health/service/name/large catalog/datacenters`.split(/\s+/);

/** The writes that touch the most: those on an agent with 10,000 services. */
export function consulWrites(address: string): readonly Request[] {
  const put = (path: string, token: string, body?: object): Promise<string> =>
    fetchAll(`http://${address}/v1/${path}`, 'PUT', token, body && JSON.stringify(body));
  const Meta = Object.fromEntries(Array.from({ length: 64 }, (_, at) => [`key${at}`, 'value']));
  const Checks = Array.from({ length: 8 }, () => ({ TTL: '1h', Status: 'passing' }));
  async function registerAll(token: string): Promise<string> {
    let outcomes: readonly string[] = [];
    for (let from = 0; from < 10_000; from += 10) {
      const service = (at: number): object => ({ ID: `c-${from + at}`, Name: 'c', Meta, Checks });
      outcomes = await Promise.all(
        Array.from({ length: 10 }, (_, at) => put('agent/service/register', token, service(at))),
      );
    }
    return outcomes[0] ?? '';
  }
  const sends: Readonly<Record<string, Request['send']>> = {
    'agent/service/register': registerAll,
    'agent/check/pass/absent': (token) => put('agent/check/pass/absent', token),
    // Rejected, because the agent has all instances of its service.
    'agent/maintenance': (token) => put('agent/maintenance?enable=true', token),
    'agent/maintenance (forced)': (token) => put('agent/maintenance?enable=true&force=true', token),
    'agent/maintenance (end)': (token) => put('agent/maintenance?enable=false', token),
    'catalog/deregister': (token) => put('catalog/deregister', token, { Node: 'ip-127-0-0-1' }),
  };
  return Object.entries(sends).map(([path, send]) => ({
    operation: `Consul PUT /v1/${path}`,
    variant: '10,000 services',
    send,
  }));
}

/** The reads of the Consul-compatible API, which has no OpenAPI document. */
export function consulRequests(address: string): readonly Request[] {
  const pattern = Array.from({ length: 4 }, (_, at) => `Service.ID matches "(.?){100}x${at}"`);
  const variants = [
    ...[...CONSUL_LISTS, ...CONSUL_LOOKUPS].map((path) => [path, 'empty', '']),
    ['health/service/large', 'patterns', `filter=${encodeURIComponent(pattern.join(' or '))}`],
    ['catalog/services', 'filter', 'filter=ServicePort==1'],
    ['health/service/absent', 'old index', 'index=1&wait=100ms'],
  ];
  return variants.map(
    ([path, variant = '', query]): Request => ({
      operation: `Consul GET /v1/${path}`,
      variant,
      send: (token) => fetchAll(`http://${address}/v1/${path}?${query}`, 'GET', token),
    }),
  );
}

export function dnsRequests(address: string): readonly Request[] {
  const { host, port } = splitAddress(address);
  const queries = [
    ['large.default.svc.cluster.local', 'SRV'],
    ['large.default.addr.cluster.local', 'A'],
    ['default.svc.cluster.local', 'A'],
    ['absent.default.svc.cluster.local', 'A'],
    ['10.0.1.127.in-addr.arpa', 'PTR'],
  ] as const;
  return queries.map(([name, type]) => ({
    operation: 'DNS',
    variant: `${type} ${name}`,
    async send() {
      const socket = createSocket('udp4');
      socket.send(encode(queryOf(name, type)), port, host);
      const reply = once(socket, 'message', { signal: AbortSignal.timeout(5000) });
      const outcome = await reply.then(([bytes]) => `${(bytes as Buffer).length} bytes`, messageOf);
      socket.close();
      return outcome;
    },
  }));
}
