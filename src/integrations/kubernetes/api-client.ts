// A client of the Kubernetes API: list, watch, server-side apply and delete. It follows no
// redirects, so the token goes to one address only.
import { Agent, type IncomingMessage } from 'node:http';
import { Agent as TlsAgent } from 'node:https';
import { setTimeout as delay } from 'node:timers/promises';
import type { ConnectionOptions } from 'node:tls';
import { withTrust } from '../../shared/net/tls/trust.ts';
import { ClientError } from '../../client/index.ts';
import { errorCode, messageOf } from '../../shared/lib/errors.ts';
import { exchange, readLines, readText } from '../mirror/http-exchange.ts';
import { type KubernetesObject, MANAGER, type Resource } from './objects.ts';

export interface Credentials {
  /** '' for none. */
  readonly token: string;
  readonly keyPair?: { readonly cert: string; readonly key: string };
}

export interface CredentialPlugin {
  /** Rejects with a ClientError. */
  credentials(signal: AbortSignal): Promise<Credentials>;
  /** The API server has rejected these credentials. */
  invalidate(credentials: Credentials): void;
}

export interface KubernetesAccess {
  /** The API server, without a trailing slash. */
  readonly url: string;
  /** Returns the current token, or '' for none. */
  readonly token?: () => string;
  readonly plugin?: CredentialPlugin;
  /** Returns the current TLS settings. */
  readonly tls?: () => Pick<
    ConnectionOptions,
    'cert' | 'key' | 'servername' | 'rejectUnauthorized'
  > & { readonly ca?: string };
}

/** The objects of one resource that match a label selector. */
export interface Collection<T> {
  readonly resource: Resource<T>;
  /** `*` for all. */
  readonly namespace: string;
  readonly labelSelector: string;
}

export type WatchEvent<T> =
  | { readonly kind: 'opened' }
  | { readonly kind: 'bookmark'; readonly version: string }
  | { readonly kind: 'put' | 'remove'; readonly version: string; readonly object: T };

export interface WatchRequest {
  /** The resourceVersion after which the events begin. */
  readonly version: string;
  /** When the server ends the watch. */
  readonly timeoutSeconds: number;
  /** When the client gives up on a server that has not. */
  readonly deadlineMs: number;
}

type ObjectName = Pick<KubernetesObject, 'namespace' | 'name'>;

interface Call {
  readonly verb: 'list' | 'watch' | 'patch' | 'delete';
  readonly resource: Resource<unknown>;
  readonly namespace: string;
  readonly name?: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly body?: object;
  readonly signal: AbortSignal;
  readonly timeoutMs?: number;
}

interface ListJson {
  readonly metadata: { readonly resourceVersion: string; readonly continue?: string };
  readonly items: readonly unknown[] | null;
}

interface EventJson {
  readonly type: string;
  /** A Status if the type is ERROR. */
  readonly object: {
    readonly metadata: { readonly resourceVersion: string };
    readonly code?: number;
    readonly message?: string;
  };
}

const METHODS = { list: 'GET', watch: 'GET', patch: 'PATCH', delete: 'DELETE' } as const;
const REQUEST_TIMEOUT_MS = 10_000;
/** A full EndpointSlice has about 30 KB. */
const PAGE_SIZE = 100;
const MAX_ERROR_LENGTH = 300;
const MAX_RETRY_AFTER_MS = 300_000;

/** True for 410 Gone: the server no longer has the history that a watch or a list needs. */
export const isGone = (error: unknown): boolean =>
  error instanceof ClientError && error.status === 'OUT_OF_RANGE';

/** All methods reject with a ClientError. */
export class KubernetesClient {
  readonly url: string;
  readonly #access: KubernetesAccess;
  readonly #agent: Agent;
  /** No request is sent before this monotonic time, which Retry-After sets. */
  #pausedUntilMs = 0;

  constructor(access: KubernetesAccess) {
    this.url = access.url;
    this.#access = access;
    this.#agent = new (access.url.startsWith('https:') ? TlsAgent : Agent)({ keepAlive: true });
  }

  /** A cheap read that needs the quorum of etcd. Returns the current resourceVersion. */
  async probe(
    resource: Resource<unknown>,
    namespace: string,
    signal: AbortSignal,
  ): Promise<string> {
    const call: Call = { verb: 'list', resource, namespace, query: { limit: '1' }, signal };
    return (await this.#page(call)).metadata.resourceVersion;
  }

  /** Like `probe`, and then opens and closes a watch, which needs its own permission. */
  async probeWatch(
    resource: Resource<unknown>,
    namespace: string,
    signal: AbortSignal,
  ): Promise<void> {
    const resourceVersion = await this.probe(resource, namespace, signal);
    const query = { watch: 'true', resourceVersion, timeoutSeconds: '1' };
    const call: Call = { verb: 'watch', resource, namespace, query, signal };
    await this.#call(call, (response) => Promise.resolve(response.destroy()));
  }

  /** A consistent list, with the resourceVersion from which to watch. */
  async list<T>(
    { resource, namespace, labelSelector }: Collection<T>,
    signal: AbortSignal,
  ): Promise<{ readonly items: readonly T[]; readonly version: string }> {
    const items: T[] = [];
    for (let next = ''; ;) {
      const query = { labelSelector, limit: String(PAGE_SIZE), ...(next && { continue: next }) };
      const page = await this.#page({ verb: 'list', resource, namespace, query, signal });
      items.push(...decode(() => (page.items ?? []).map((item) => resource.parse(item))));
      next = page.metadata.continue ?? '';
      if (next === '') return { items, version: page.metadata.resourceVersion };
    }
  }

  /** Resolves when the server ends the watch. */
  watch<T extends KubernetesObject>(
    { resource, namespace, labelSelector }: Collection<T>,
    { version, timeoutSeconds, deadlineMs: timeoutMs }: WatchRequest,
    onEvent: (event: WatchEvent<T>) => void,
    signal: AbortSignal,
  ): Promise<void> {
    const query = {
      watch: 'true',
      labelSelector,
      resourceVersion: version,
      allowWatchBookmarks: 'true',
      timeoutSeconds: String(timeoutSeconds),
    };
    const call: Call = { verb: 'watch', resource, namespace, query, signal, timeoutMs };
    return this.#call(call, async (response) => {
      onEvent({ kind: 'opened' });
      await readLines(response, (line) => onEvent(eventOf(line, resource, call)), notKubernetes);
    });
  }

  /** Creates or updates the object, and returns it as it was stored. */
  apply<T>(
    resource: Resource<T>,
    { namespace, name }: ObjectName,
    body: object,
    signal: AbortSignal,
  ): Promise<T> {
    const query = { fieldManager: MANAGER, force: 'true' };
    return this.#call(
      { namespace, name, verb: 'patch', resource, query, body, signal },
      async (response) => {
        const text = await readText(response);
        return decode(() => resource.parse(JSON.parse(text)));
      },
    );
  }

  /** Also resolves if the object does not exist. */
  async delete(
    resource: Resource<unknown>,
    { namespace, name }: ObjectName,
    signal: AbortSignal,
  ): Promise<void> {
    try {
      await this.#call({ namespace, name, verb: 'delete', resource, signal }, readText);
    } catch (error) {
      if (!(error instanceof ClientError) || error.status !== 'NOT_FOUND') throw error;
    }
  }

  close(): void {
    this.#agent.destroy();
  }

  /** Any other JSON document must not pass for an empty list, which would remove everything. */
  async #page(call: Call): Promise<ListJson> {
    const text = await this.#call(call, readText);
    const page = decode(() => JSON.parse(text) as Partial<ListJson> | null);
    const { metadata, items } = page ?? {};
    if (!metadata?.resourceVersion || items === undefined) throw notKubernetes();
    return { metadata, items };
  }

  async #call<T>(call: Call, read: (response: IncomingMessage) => Promise<T>): Promise<T> {
    const { verb, resource, namespace, name, query, body, signal } = call;
    const scope = namespace === '*' ? '' : `/namespaces/${namespace}`;
    const path = `${resource.group}${scope}/${resource.plural}${name ? `/${name}` : ''}`;
    const url = new URL(this.url + path);
    url.search = new URLSearchParams(query).toString();
    while (!signal.aborted && performance.now() < this.#pausedUntilMs) {
      // The exchange reports a cancellation.
      await delay(this.#pausedUntilMs - performance.now(), undefined, { signal }).catch(
        () => undefined,
      );
    }
    const { plugin } = this.#access;
    const issued = plugin && (await plugin.credentials(signal));
    const token = issued?.token ?? this.#access.token?.() ?? '';
    const headers = {
      accept: acceptOf(call),
      'user-agent': 'rollcall-mirror',
      ...(body && { 'content-type': 'application/apply-patch+yaml' }),
      ...(token !== '' && { authorization: `Bearer ${token}` }),
    };
    const options = {
      ...withTrust(this.#access.url, this.#access.tls?.()),
      ...issued?.keyPair,
      agent: this.#agent,
      method: METHODS[verb],
      headers,
    };
    const timeoutMs = call.timeoutMs ?? REQUEST_TIMEOUT_MS;
    try {
      return await exchange({ url, options, body, signal, timeoutMs }, async (response) => {
        const { statusCode = 0 } = response;
        if (statusCode >= 200 && statusCode < 300) return read(response);
        if (statusCode === 401 && issued) plugin?.invalidate(issued);
        this.#pausedUntilMs = Math.max(
          this.#pausedUntilMs,
          performance.now() + retryAfterMs(response),
        );
        const message = messageIn(await readText(response));
        throw statusError(statusCode, token ? message.replaceAll(token, '<token>') : message, call);
      });
    } catch (error) {
      throw error instanceof ClientError ? error : connectionError(error);
    }
  }
}

function acceptOf({ resource, verb }: Call): string {
  if (resource.isMetadataOnly !== true) return 'application/json';
  const kind = `PartialObjectMetadata${verb === 'list' ? 'List' : ''}`;
  return `application/json;as=${kind};g=meta.k8s.io;v=v1,application/json`;
}

/** The header has seconds or a date (RFC 9110). */
function retryAfterMs({ statusCode = 0, headers }: IncomingMessage): number {
  if (statusCode !== 429 && statusCode < 500) return 0;
  const text = headers['retry-after'] ?? '';
  const delayMs = /^\d+$/.test(text) ? Number(text) * 1000 : Date.parse(text) - Date.now();
  return Math.min(delayMs || 0, MAX_RETRY_AFTER_MS);
}

const final = (problem: string, status: string): ClientError =>
  new ClientError(problem, { fate: 'final', status });

const notKubernetes = (): ClientError =>
  final('the response is not in the format of the Kubernetes API: check the URL', 'DATA_LOSS');

function decode<T>(parse: () => T): T {
  try {
    return parse();
  } catch (error) {
    throw error instanceof ClientError ? error : notKubernetes();
  }
}

const eventOf = <T>(line: string, resource: Resource<T>, call: Call): WatchEvent<T> =>
  decode(() => {
    const { type, object } = JSON.parse(line) as EventJson;
    if (type === 'ERROR') throw statusError(object.code ?? 500, object.message ?? '', call);
    const version = object.metadata.resourceVersion;
    if (type === 'BOOKMARK') return { kind: 'bookmark', version };
    return { kind: type === 'DELETED' ? 'remove' : 'put', version, object: resource.parse(object) };
  });

/** The message of a Status object, or else the whole body, as from a proxy. */
function messageIn(body: string): string {
  try {
    const { message } = JSON.parse(body) as { readonly message?: unknown };
    return typeof message === 'string' ? message : body;
  } catch {
    return body;
  }
}

function statusError(code: number, message: string, { verb, resource, namespace }: Call) {
  const detail = message.slice(0, MAX_ERROR_LENGTH).replaceAll(/\s+/g, ' ').trim();
  const problem = `${verb} ${resource.plural} returned ${code} ${detail}`.trim();
  if (code === 401)
    return final(`${problem}: the credentials are invalid or expired`, 'UNAUTHENTICATED');
  if (code === 403) {
    // Server-side apply of a new object needs `create` too, so the verb is taken from the message.
    const [, user, denied] = /User "(.*?)" cannot (\w+) resource/.exec(message) ?? [];
    const scope = namespace === '*' ? 'all namespaces' : `the namespace ${namespace}`;
    const rbac = `${user} is not allowed to ${denied} ${resource.plural} in ${scope}: bind a role that allows it`;
    return final(user === undefined ? problem : rbac, 'PERMISSION_DENIED');
  }
  if (code === 410) return new ClientError(problem, { fate: 'retry', status: 'OUT_OF_RANGE' });
  if (code >= 500 || [408, 409, 429].includes(code)) {
    return new ClientError(problem, { fate: 'retry', status: 'UNAVAILABLE' });
  }
  return final(problem, code === 404 ? 'NOT_FOUND' : 'INVALID_ARGUMENT');
}

/** A TLS error is final, because it needs a change of the settings. */
const tlsError = (problem: string): ClientError => final(problem, 'UNAUTHENTICATED');

function connectionError(error: unknown): ClientError {
  const code = errorCode(error);
  const message = messageOf(error).trim() || code;
  if (/wrong.version.number|packet.length.too.long/i.test(message)) {
    return tlsError('the port does not use TLS: begin the URL with http://');
  }
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID') {
    return tlsError(`${message}: set tls-server-name in the kubeconfig`);
  }
  if (/CERT|SIGNATURE/.test(code))
    return tlsError(`${message}: check the certificates in the kubeconfig; --from uses none`);
  return new ClientError(message, { fate: 'retry', status: 'UNAVAILABLE' });
}
