// Sends one request to Consul or to Rollcall, and lists the differences between two responses.
import { Agent, request } from 'node:http';

/** The agent's node, as Rollcall names it. Consul's name for it is translated in both directions. */
export const AGENT = 'ip-127-0-0-1';

export interface Request {
  readonly method: string;
  /** Relative to /v1/, with the query string. */
  readonly path: string;
  /** A string is sent as it is. */
  readonly body?: unknown;
  /** The known difference in status that this request is meant to show. */
  readonly shows?: string;
  /** Set if the previous write was the same request. */
  readonly isRepeat?: true;
}

export interface Response {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | undefined>>;
  readonly body: unknown;
  readonly index: number;
}

export type Pair<T> = readonly [consul: T, rollcall: T];

export const get = (path: string): Request => ({ method: 'GET', path });
export const put = (path: string, body?: unknown): Request => ({ method: 'PUT', path, body });

export const textOf = ({ method, path, body }: Request): string =>
  `${method} /v1/${path} ${typeof body === 'string' ? body : (JSON.stringify(body) ?? '')}`;

const EXACT_HEADERS = ['x-consul-knownleader', 'x-consul-effective-consistency', 'allow'];
const NUMERIC_HEADERS = ['x-consul-index', 'x-consul-lastcontact'];
const TIMEOUT_MS = 30_000;
const agent = new Agent({ keepAlive: true });

export interface Server {
  readonly port: number;
  /** The server's own name for the agent's node. */
  readonly node: string;
}

export function send(server: Server, sent: Request, signal?: AbortSignal): Promise<Response> {
  const { port, node } = server;
  const path = `/v1/${sent.path.replaceAll(AGENT, node)}`;
  const options = { host: '127.0.0.1', port, path, method: sent.method, agent };
  const text = typeof sent.body === 'string' ? sent.body : JSON.stringify(sent.body);
  return new Promise((resolve, reject) => {
    const outgoing = request({ ...options, signal, timeout: TIMEOUT_MS }, (incoming) => {
      const chunks: Buffer[] = [];
      incoming.on('data', (chunk: Buffer) => chunks.push(chunk)).once('error', reject);
      incoming.once('end', () => {
        let content = Buffer.concat(chunks).toString().replaceAll(node, AGENT);
        if (path.startsWith('/v1/status/')) content = content.replaceAll(/:\d+"/g, ':PORT"');
        resolve(toResponse(incoming.statusCode ?? 0, incoming.headers, content));
      });
    });
    outgoing.once('timeout', () => outgoing.destroy(new Error(`no response to ${textOf(sent)}`)));
    outgoing.on('error', reject).end(text);
  });
}

/** Raw indexes become whether they are valid, and the text of an error is dropped. */
function toResponse(status: number, raw: NodeJS.Dict<string | string[]>, text: string): Response {
  const type = text === '' ? undefined : raw['content-type']?.toString().split(';')[0];
  const headers: Record<string, string | undefined> = { 'content-type': type };
  for (const name of EXACT_HEADERS) headers[name] = raw[name]?.toString();
  for (const name of NUMERIC_HEADERS) headers[name] = raw[name]?.toString().replace(/^\d+$/, 'N');
  const index = Number(raw['x-consul-index'] ?? 0);
  if (type === 'application/json' && (status < 400 || !text.startsWith('"'))) {
    const body: unknown = JSON.parse(text, (key, value: unknown) =>
      /^(?:Create|Modify)Index$/.test(key) ? typeof value : value,
    );
    return { status, headers, body, index };
  }
  const isError = status >= 400 && !/^(?:warning|critical|maintenance)$/.test(text);
  if (!isError) return { status, headers, body: text, index };
  return { status, headers: { allow: headers['allow'] }, body: '(error)', index };
}

export type Json = Readonly<Record<string, unknown>>;

export const isObject = (value: unknown): value is Json =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** Returns undefined if the path does not exist. */
export const at = (value: unknown, ...path: readonly string[]): unknown =>
  path.reduce((inner, key) => (isObject(inner) ? inner[key] : undefined), value);

export interface Difference {
  readonly request: Request;
  /** Such as `status`, `headers.allow` or `body.[].Service.Tags`. `[]` is an item of a list. */
  readonly path: string;
  readonly consul: unknown;
  readonly rollcall: unknown;
  /** The objects that contain the two values. */
  readonly parents: Pair<unknown>;
}

/** Identifies a node, an instance or a check within a list. */
export function identityOf(item: unknown): string {
  const node = at(item, 'Node', 'Node') ?? at(item, 'Node');
  const id = at(item, 'CheckID') ?? at(item, 'ServiceID') ?? at(item, 'Service', 'ID');
  return JSON.stringify([node, id ?? (node === undefined ? at(item, 'ID') : '')]);
}

export function differencesOf(sent: Request, [consul, rollcall]: Pair<Response>): Difference[] {
  const found: Difference[] = [];
  const visit = (path: string, a: unknown, b: unknown, parents: Pair<unknown>): void => {
    if (isObject(a) && isObject(b)) {
      for (const key of new Set([...Object.keys(a), ...Object.keys(b)])) {
        visit(`${path}.${key}`, a[key], b[key], [a, b]);
      }
    } else if (Array.isArray(a) && Array.isArray(b) && isObject(a[0] ?? b[0])) {
      const [left, right] = [a.map(identityOf), b.map(identityOf)];
      for (const id of new Set([...left, ...right])) {
        visit(`${path}.[]`, a[left.indexOf(id)], b[right.indexOf(id)], parents);
      }
      const common = (ids: readonly string[]): readonly string[] =>
        ids.filter((id) => left.includes(id) && right.includes(id));
      visit(`${path}.(order)`, common(left), common(right), parents);
    } else if (JSON.stringify(a) !== JSON.stringify(b)) {
      found.push({ request: sent, path, consul: a, rollcall: b, parents });
    }
  };
  const responses = [consul, rollcall] as const;
  visit('status', consul.status, rollcall.status, responses);
  if (found.length > 0) return found;
  visit('headers', consul.headers, rollcall.headers, responses);
  // In catalog/services, the order of Consul's tags is random.
  const bodyOf = ({ body }: Response): unknown =>
    sent.path.startsWith('catalog/services') && isObject(body)
      ? Object.fromEntries(
          Object.entries(body).map(([name, tags]) => [
            name,
            Array.isArray(tags) ? tags.map(String).toSorted() : tags,
          ]),
        )
      : body;
  visit('body', bodyOf(consul), bodyOf(rollcall), responses);
  return found;
}
