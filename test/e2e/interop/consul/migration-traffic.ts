// The applications and discovery clients of the migration suite. Both use only Consul's HTTP API.
import { createServer } from 'node:http';
import { setTimeout as delay } from 'node:timers/promises';
import type { HealthEntry } from '../../../../src/integrations/consul/format/entry-types.ts';
import { assert } from '../../../../src/shared/lib/assert.ts';
import { listenLocally } from '../../../support/free-ports.ts';

const TIMEOUT_MS = 15_000;
const HEARTBEAT_MS = 1000;
const LOOKUP_PAUSE_MS = 10;

/** A GET, or a PUT if there is a body. Throws unless the status is 200. */
export async function call<T>(url: string, path: string, body?: unknown): Promise<T> {
  const write = body === undefined ? {} : { method: 'PUT', body: JSON.stringify(body) };
  const response = await fetch(`${url}/v1/${path}`, {
    ...write,
    signal: AbortSignal.timeout(TIMEOUT_MS),
  });
  const text = await response.text();
  assert(response.status === 200, `${url}/v1/${path}: ${response.status} ${text}`);
  return JSON.parse(text || 'null') as T;
}

export const lookUp = (url: string, service: string, query = '?passing') =>
  call<readonly HealthEntry[]>(url, `health/service/${service}${query}`);

/** One instance of a service. Its only setting is the address of its registry. */
export class Application {
  readonly service: string;
  readonly id: string;
  readonly #check: 'ttl' | 'http';
  readonly #server = createServer((_request, response) => response.end('ok'));
  readonly #heartbeats = new Map<string, NodeJS.Timeout>();
  #port = 0;

  constructor(service: string, replica: number, check: 'ttl' | 'http') {
    this.service = service;
    this.id = `${service}-${replica}`;
    this.#check = check;
  }

  /** Its check starts critical, as is Consul's default. */
  async register(url: string): Promise<void> {
    this.#port ||= await listenLocally(this.#server);
    const probe = { HTTP: `http://127.0.0.1:${this.#port}/health`, Interval: '1s' };
    await call(url, 'agent/service/register', {
      ID: this.id,
      Name: this.service,
      Address: '127.0.0.1',
      Port: this.#port,
      Tags: ['v1'],
      Meta: { team: 'shop' },
      Check: this.#check === 'ttl' ? { TTL: '10s' } : probe,
    });
    if (this.#check === 'http') return;
    const pass = () => call(url, `agent/check/pass/service:${this.id}`, {});
    await pass();
    // A lost heartbeat shows in the lookups, if it matters.
    this.#heartbeats.set(
      url,
      setInterval(() => void pass().catch(() => undefined), HEARTBEAT_MS),
    );
  }

  async deregister(url: string): Promise<void> {
    clearInterval(this.#heartbeats.get(url));
    await call(url, `agent/service/deregister/${this.id}`, {});
  }

  close(): void {
    for (const timer of this.#heartbeats.values()) clearInterval(timer);
    this.#server.close().closeAllConnections();
  }
}

/** The longest time for which a condition held in consecutive lookups, by instance. */
class Spans {
  readonly #sinceMs = new Map<string, number>();
  #longestMs = new Map<string, number>();

  note(id: string, holds: boolean): void {
    const nowMs = performance.now();
    const sinceMs = this.#sinceMs.get(id);
    if (sinceMs !== undefined) {
      this.#longestMs.set(id, Math.max(this.#longestMs.get(id) ?? 0, nowMs - sinceMs));
    }
    if (holds) this.#sinceMs.set(id, sinceMs ?? nowMs);
    else this.#sinceMs.delete(id);
  }

  /** Returns the longest span among these instances, and starts a new measurement. */
  take(applications: readonly Application[]): number {
    const longest = Math.max(...applications.map(({ id }) => this.#longestMs.get(id) ?? 0));
    this.#longestMs = new Map();
    return Math.ceil(longest);
  }
}

/** Looks up every service continuously. A lookup fails if it returns an error or no instance. */
export class Lookups {
  count = 0;
  readonly failures: string[] = [];
  readonly absent = new Spans();
  readonly duplicated = new Spans();
  readonly #urls: readonly string[];
  readonly #applications: readonly Application[];
  #isRunning = false;
  #loops: readonly Promise<void>[] = [];

  constructor(urls: readonly string[], applications: readonly Application[]) {
    this.#urls = urls;
    this.#applications = applications;
  }

  start(): void {
    this.#isRunning = true;
    const services = new Set(this.#applications.map(({ service }) => service));
    this.#loops = Array.from(services, (service) => this.#repeat(service));
  }

  async stop(): Promise<void> {
    this.#isRunning = false;
    await Promise.all(this.#loops);
  }

  async #repeat(service: string): Promise<void> {
    const own = this.#applications.filter((one) => one.service === service);
    while (this.#isRunning) {
      const url = this.#urls[this.count++ % this.#urls.length] ?? '';
      try {
        const ids = (await lookUp(url, service)).map(({ Service }) => Service.ID);
        assert(ids.length > 0, `${url} has no passing instance of ${service}`);
        for (const { id } of own) {
          this.absent.note(id, !ids.includes(id));
          this.duplicated.note(id, ids.indexOf(id) !== ids.lastIndexOf(id));
        }
      } catch (error) {
        this.failures.push(String(error));
      }
      await delay(LOOKUP_PAUSE_MS);
    }
  }
}
