// A client of the Docker Engine API, which Podman also serves.
import { statSync } from 'node:fs';
import { Agent, type IncomingMessage } from 'node:http';
import { isLoopback } from '../../shared/net/address/address-range.ts';
import { errorCode, messageOf } from '../../shared/lib/errors.ts';
import { InputError } from '../../shared/model/values/input-error.ts';
import { exchange, readLines, readText } from '../mirror/http-exchange.ts';
import {
  type Container,
  type ContainerEvent,
  type ContainerList,
  type EventJson,
  type InspectJson,
  type ListedJson,
  parseContainer,
  parseEvent,
  parseListed,
} from './container.ts';

export const DEFAULT_ENGINE_URL = 'unix:///var/run/docker.sock';

export interface EngineInfo {
  /** Stays the same across restarts. Undefined if a socket proxy denies `/info`. */
  readonly identity: string | undefined;
  readonly isRootless: boolean;
}

interface InfoJson {
  readonly ID: string;
  readonly Name: string;
  readonly SecurityOptions: readonly string[] | null;
}

interface ExecJson {
  readonly Running: boolean;
  readonly ExitCode: number | null;
}

/** The newest tested version is 1.52. */
const MAX_MINOR_VERSION = 52;
const REQUEST_TIMEOUT_MS = 5000;
/** The stream has no heartbeats, so only reopening it detects a half-open connection. */
const STREAM_TIMEOUT_MS = 300_000;
/** The Date header has whole seconds, so a smaller difference cannot be measured. */
const MIN_CLOCK_SKEW_MS = 2000;
const MAX_ERROR_LENGTH = 300;
const ACTIONS =
  'start kill die died stop destroy pause unpause health_status connect disconnect'.split(' ');
/** Not by label: neither a network's events nor the owner of a shared network stack have one. */
const EVENT_FILTERS = { type: ['container', 'network'], event: ACTIONS };
const DELETED_SOCKET_FIX =
  "the mounted socket was deleted: once the engine runs, restart the agent's container";
const FIXES: Readonly<Record<string, string>> = {
  ENOENT: 'start the engine, or mount its socket',
  ECONNREFUSED: 'start the engine',
  EACCES: "add the agent's user to the socket's group",
};

class StatusError extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

const ignoring =
  (...statuses: readonly number[]) =>
  (error: unknown): undefined => {
    if (!(error instanceof StatusError && statuses.includes(error.status))) throw error;
  };

export class Engine {
  readonly url: string;
  /** False if the engine may be on another host. */
  readonly isLocal: boolean;
  readonly #origin: string;
  readonly #socketPath: string | undefined;
  readonly #agent = new Agent({ keepAlive: true, maxFreeSockets: 2 });
  #prefix = '';
  #isPodman = false;
  #skewMs = 0;

  /** Throws InputError, which names `source`, for an unsupported URL. */
  constructor(source: string, url: string) {
    this.url = url;
    this.#socketPath = /^(?:unix:\/\/)?(\/.+)$/.exec(url)?.[1];
    const [, host = '', port = 2375] =
      /^(?:tcp|http):\/\/([\w.-]+|\[.+\])(?::(\d+))?\/?$/.exec(url) ?? [];
    this.#origin = this.#socketPath ? 'http://localhost' : `http://${host}:${port}`;
    if (!URL.canParse(this.#origin))
      throw new InputError(source, 'is not supported: use unix:///PATH or tcp://HOST:PORT');
    this.isLocal = this.#socketPath !== undefined || isLoopback(host.replaceAll(/[[\]]/g, ''));
  }

  /** Podman sends no event when a stop begins. It only changes the container's status. */
  get announcesStops(): boolean {
    return !this.#isPodman;
  }

  /** Docker waits for one interval. Podman runs a HEALTHCHECK at once, or without systemd never. */
  get delaysFirstHealthcheck(): boolean {
    return !this.#isPodman;
  }

  /** The Unix time on the engine's clock. */
  now(): number {
    return Date.now() + this.#skewMs;
  }

  /** Only a mount can keep a deleted file at its path. */
  get hasDeletedSocket(): boolean {
    try {
      return this.#socketPath !== undefined && statSync(this.#socketPath).nlink === 0;
    } catch {
      return false;
    }
  }

  describeFailure(error: unknown): string {
    const fix = this.hasDeletedSocket ? DELETED_SOCKET_FIX : FIXES[errorCode(error)];
    return `the engine at ${this.url} is unavailable: ${messageOf(error)}${fix ? `: ${fix}` : ''}`;
  }

  /** Negotiates the API version, which an upgrade of the engine may change. */
  async connect(signal: AbortSignal): Promise<void> {
    const { headers } = await this.#call('GET', '/_ping', signal, async (one) => one.resume());
    const [, minor] = /^1\.(\d+)$/.exec(String(headers['api-version'])) ?? [];
    if (minor === undefined) throw new Error('the response has no Api-Version: check the URL');
    this.#prefix = `/v1.${Math.min(Number(minor), MAX_MINOR_VERSION)}`;
    this.#isPodman = 'libpod-api-version' in headers;
    const skewMs = Date.parse(headers.date ?? '') + 500 - Date.now();
    this.#skewMs = Math.abs(skewMs) >= MIN_CLOCK_SKEW_MS ? skewMs : 0;
  }

  async info(signal: AbortSignal): Promise<EngineInfo> {
    const info = await this.#get<InfoJson>('/info', signal).catch(ignoring(403, 404));
    return {
      // Podman returns a new ID each time.
      identity: info && `${info.Name} ${this.#isPodman ? '' : info.ID}`,
      isRootless: info?.SecurityOptions?.includes('name=rootless') === true,
    };
  }

  /** The running and paused containers. */
  async list(signal: AbortSignal): Promise<ContainerList> {
    const all = await this.#get<readonly ListedJson[]>('/containers/json', signal);
    return new Map(all.map((one) => [one.Id, parseListed(one)]));
  }

  /** Undefined if it does not exist. A container in another's network stack has its addresses. */
  async inspect(id: string): Promise<Container | undefined> {
    // Many run at once, and Node warns above 10 listeners on a shared signal. `close` cancels them.
    const { signal } = new AbortController();
    const read = (name: string): Promise<Container | undefined> =>
      this.#get<InspectJson>(`/containers/${encodeURIComponent(name)}/json`, signal).then(
        parseContainer,
        ignoring(404),
      );
    const container = await read(id);
    let owner = container;
    for (const seen = new Set<string>(); owner?.mode.startsWith('container:');) {
      if (seen.has(owner.id)) break;
      seen.add(owner.id);
      owner = await read(owner.mode.slice('container:'.length));
    }
    if (container === undefined || owner === undefined) return container;
    const { mode, networkOwner, networks, published } = owner;
    return { ...container, networkOwner, networks, published, ...(mode === 'host' && { mode }) };
  }

  /** Also resolves if the container is no longer running. */
  async kill(id: string, signalNumber: number, signal: AbortSignal): Promise<void> {
    const path = `${this.#prefix}/containers/${id}/kill?signal=${signalNumber}`;
    await this.#call('POST', path, signal, readText).catch(ignoring(404, 409));
  }

  async connectNetwork(network: string, id: string, signal: AbortSignal): Promise<void> {
    const path = `${this.#prefix}/networks/${encodeURIComponent(network)}/connect`;
    await this.#call('POST', path, signal, readText, { body: { Container: id } });
  }

  /** Starts a command with the container's user and environment. Resolves with the exec's id. */
  async exec(id: string, command: readonly string[], signal: AbortSignal): Promise<string> {
    const post = (path: string, body: object): Promise<string> =>
      this.#call('POST', this.#prefix + path, signal, readText, { body });
    const created = await post(`/containers/${id}/exec`, { Cmd: command });
    const { Id: execId } = JSON.parse(created) as { Id: string };
    await post(`/exec/${execId}/start`, { Detach: true });
    return execId;
  }

  /** Undefined while the command runs. */
  async exitCodeOf(execId: string, signal: AbortSignal): Promise<number | undefined> {
    const exec = await this.#get<ExecJson>(`/exec/${execId}/json`, signal);
    return exec.Running ? undefined : (exec.ExitCode ?? undefined);
  }

  /** Resolves once the stream is open. `onEnd` is called when it has ended, for any reason. */
  subscribe(
    sinceMs: number,
    signal: AbortSignal,
    onEvent: (event: ContainerEvent) => void,
    onEnd: () => void,
  ): Promise<void> {
    const filters = encodeURIComponent(JSON.stringify(EVENT_FILTERS));
    const path = `${this.#prefix}/events?since=${Math.floor(sinceMs / 1000)}&filters=${filters}`;
    return new Promise((resolve, reject) => {
      // A proxy may hold back the headers until the first event.
      setTimeout(resolve, REQUEST_TIMEOUT_MS).unref();
      const read = (response: IncomingMessage): Promise<void> => {
        resolve();
        return readLines(response, (line) => {
          const json = JSON.parse(line) as EventJson;
          if (EVENT_FILTERS.type.includes(json.Type)) onEvent(parseEvent(json));
        });
      };
      void this.#call('GET', path, signal, read, { timeoutMs: STREAM_TIMEOUT_MS })
        .catch(reject)
        .then(onEnd);
    });
  }

  close(): void {
    this.#agent.destroy();
  }

  async #get<T>(path: string, signal: AbortSignal): Promise<T> {
    const text = await this.#call('GET', this.#prefix + path, signal, readText);
    try {
      return JSON.parse(text) as T;
    } catch {
      // The parser's message quotes the text, which may contain a container's environment.
      throw new Error('the response is not JSON');
    }
  }

  #call<T>(
    method: string,
    path: string,
    signal: AbortSignal,
    read: (response: IncomingMessage) => Promise<T>,
    { timeoutMs = REQUEST_TIMEOUT_MS, body }: { timeoutMs?: number; body?: object } = {},
  ): Promise<T> {
    const url = new URL(this.#origin + path);
    const headers = body ? { 'content-type': 'application/json' } : {};
    const options = { method, headers, agent: this.#agent, socketPath: this.#socketPath };
    return exchange({ url, options, body, signal, timeoutMs }, async (response) => {
      const { statusCode: status = 0 } = response;
      if (status >= 200 && status < 300) return read(response);
      const detail = (await readText(response)).slice(0, MAX_ERROR_LENGTH).replaceAll(/\s+/g, ' ');
      throw new StatusError(status, `${url.pathname} returned ${status} ${detail}`.trim());
    });
  }
}
