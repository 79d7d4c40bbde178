// A client of Consul's HTTP API. It follows no redirects, so the token goes to one address only.
import { Agent } from 'node:http';
import { Agent as TlsAgent } from 'node:https';
import { withTrust } from '../../../shared/net/tls/trust.ts';
import { ClientError } from '../../../client/index.ts';
import { FILTERED_HEADER, LISTENER_HEADER, MIRROR_HEADER } from '../format/mirror-headers.ts';
import { errorCode, messageOf } from '../../../shared/lib/errors.ts';
import { exchange, readText } from '../../mirror/http-exchange.ts';

export interface ConsulAccess {
  /** The API without `/v1` and without a trailing slash. */
  readonly url: string;
  /** Returns the current token, or '' for none. */
  readonly token?: () => string;
  /** Returns the current TLS settings, with certificates and the key in PEM format. */
  readonly tls?: () => { ca?: string; cert?: string; key?: string; servername?: string };
}

export interface Indexed<T> {
  readonly items: T;
  /** X-Consul-Index; 0 if it is absent. */
  readonly index: number;
  /** ACLs have removed items. Consul reports this since 1.11. */
  readonly isFiltered: boolean;
}

interface Call {
  readonly method: 'GET' | 'PUT';
  /** After `/v1/`. */
  readonly path: string;
  readonly body?: object;
  readonly signal: AbortSignal;
  readonly timeoutMs: number;
}

/** Consul waits up to 7 s for a leader before it responds with an error. */
export const REQUEST_TIMEOUT_MS = 10_000;
/** Well below Consul's default limit of 200 connections for each client address. */
export const CONCURRENT_REQUESTS = 8;
const MAX_ERROR_LENGTH = 200;

export class ConsulClient {
  readonly url: string;
  readonly #access: ConsulAccess;
  readonly #agent: Agent;

  constructor(access: ConsulAccess) {
    this.url = access.url;
    this.#access = access;
    this.#agent = new (access.url.startsWith('https:') ? TlsAgent : Agent)({ keepAlive: true });
  }

  /** Rejects with a ClientError, also if `parse` throws. */
  async get<T>(
    path: string,
    parse: (json: unknown) => T,
    signal: AbortSignal,
    timeoutMs = REQUEST_TIMEOUT_MS,
  ): Promise<Indexed<T>> {
    const { items: text, ...rest } = await this.#call({ method: 'GET', path, signal, timeoutMs });
    try {
      return { items: parse(JSON.parse(text)), ...rest };
    } catch (error) {
      if (error instanceof ClientError) throw error;
      const problem = `the response to ${routeOf(path)} is not in Consul's format: check the URL`;
      throw new ClientError(problem, { fate: 'final', status: 'DATA_LOSS' });
    }
  }

  async put(path: string, body: object, signal: AbortSignal): Promise<void> {
    await this.#call({ method: 'PUT', path, body, signal, timeoutMs: REQUEST_TIMEOUT_MS });
  }

  close(): void {
    this.#agent.destroy();
  }

  async #call(call: Call): Promise<Indexed<string>> {
    const token = this.#access.token?.() ?? '';
    const { response, text } = await this.#exchange(call, token).catch((error: unknown) => {
      throw connectionError(error);
    });
    const { statusCode = 0, headers } = response;
    if (headers[LISTENER_HEADER] !== undefined) {
      const problem =
        'the server is a Rollcall node, not Consul: use the address of a Consul agent';
      throw new ClientError(problem, { fate: 'final', status: 'FAILED_PRECONDITION' });
    }
    if (statusCode === 200) {
      const isFiltered = headers[FILTERED_HEADER] === 'true';
      return { items: text, index: Number(headers['x-consul-index']) || 0, isFiltered };
    }
    const redacted = token === '' ? text : text.replaceAll(token, '<token>');
    const detail = redacted.slice(0, MAX_ERROR_LENGTH).replaceAll(/\s+/g, ' ').trim();
    const problem = `${routeOf(call.path)} returned ${statusCode} ${detail}`.trim();
    if (statusCode === 401 || statusCode === 403) {
      const remedy = 'check the token in --from-token-file or CONSUL_HTTP_TOKEN';
      throw new ClientError(`${problem}: ${remedy}`, {
        fate: 'final',
        status: 'PERMISSION_DENIED',
      });
    }
    if (statusCode >= 500 || statusCode === 429 || statusCode === 408) {
      throw new ClientError(problem, { fate: 'retry', status: 'UNAVAILABLE' });
    }
    const status = statusCode === 404 ? 'NOT_FOUND' : 'INVALID_ARGUMENT';
    throw new ClientError(problem, { fate: 'final', status });
  }

  #exchange({ method, path, body, signal, timeoutMs }: Call, token: string) {
    const url = new URL(this.url);
    const options = {
      ...withTrust(this.#access.url, this.#access.tls?.()),
      agent: this.#agent,
      method,
      // Not part of the URL, which would resolve the dots in a service named `..`.
      path: `${url.pathname.replace(/\/$/, '')}/v1/${path}`,
      headers: { [MIRROR_HEADER]: 'consul', ...(token !== '' && { 'x-consul-token': token }) },
    };
    return exchange({ url, options, body, signal, timeoutMs }, async (response) => ({
      response,
      text: await readText(response),
    }));
  }
}

const routeOf = (path: string): string => `/v1/${path.replace(/\?.*/, '')}`;

const final = (problem: string): ClientError =>
  new ClientError(problem, { fate: 'final', status: 'UNAUTHENTICATED' });

/** A TLS error is final, because it needs a change of the settings. */
function connectionError(error: unknown): ClientError {
  const code = errorCode(error) ?? '';
  const message = messageOf(error).trim() || code;
  if (/wrong.version.number|packet.length.too.long/i.test(message)) {
    return final('the port does not use TLS: begin the URL with http://');
  }
  if (/alert.*certificate|alert unknown ca/.test(message)) {
    return final('the client certificate is missing or not trusted: check --from-tls-cert');
  }
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID')
    return final(`${message}: set --from-tls-server-name`);
  if (/CERT|SIGNATURE/.test(code)) return final(`${message}: check --from-tls-ca`);
  return new ClientError(message, { fate: 'retry', status: 'UNAVAILABLE' });
}
