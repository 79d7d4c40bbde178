// The provider side of a client: registers the application's servers and keeps them registered.
import type { Server } from 'node:net';
import { ClientError } from '../client-error.ts';
import type { Tell } from '../events.ts';
import type { RegistryLink } from '../link.ts';
import { namespaceName, serviceName } from '../names.ts';
import { checkOptions } from '../option-names.ts';
import type { Outage } from '../outage.ts';
import { leaveOnSignal, randomHex } from '../process.ts';
import { advertisedHost } from './advertised-host.ts';
import { type Definition, statedInstance } from './definition.ts';
import { OwnInstance } from './own-instance.ts';
import { OwnInstances } from './own-instances.ts';
import { listening, type OtherServer } from './server-end.ts';

export interface RegisterOptions extends Definition {
  /** Default: that of the client. */
  readonly namespace?: string;
  /** False: the program handles SIGTERM and SIGINT, and calls `leave`. Default: at the first signal everything leaves and the process ends. */
  readonly signals?: boolean;
  /** Closes the server when nobody calls any more, as in `() => app.close()`. Default: the server's own close, with `Connection: close` on the
   * last answers. */
  readonly close?: () => unknown;
  /** Ends the wait for the registry. */
  readonly signal?: AbortSignal;
}

export interface ProviderParts {
  readonly link: RegistryLink;
  /** The default namespace of registrations. */
  readonly namespace: string;
  readonly outage: Outage;
  readonly tell: Tell;
  /** Aborted when the client is closed. */
  readonly closed: AbortSignal;
}

const RETRY_MS = 1000;
const REGISTER_OPTIONS = {
  id: true,
  host: true,
  port: true,
  check: true,
  metadata: true,
  tags: true,
  version: true,
  region: true,
  zone: true,
  weight: true,
  ports: true,
  status: true,
  ttlMs: true,
  namespace: true,
  signals: true,
  close: true,
  signal: true,
} as const;

export class Provider {
  readonly #link: RegistryLink;
  readonly #namespace: string;
  readonly #outage: Outage;
  readonly #closed: AbortSignal;
  readonly #own: OwnInstances;

  constructor({ link, namespace, outage, tell, closed }: ProviderParts) {
    this.#link = link;
    this.#namespace = namespace;
    this.#outage = outage;
    this.#closed = closed;
    this.#own = new OwnInstances(link, outage, tell, () => randomHex(16));
  }

  /** Registers `server` once it listens. See `Rollcall.register`. */
  async register(
    service: string,
    server: Server | OtherServer,
    options: RegisterOptions,
  ): Promise<OwnInstance> {
    serviceName(service);
    checkOptions(options, REGISTER_OPTIONS);
    const { namespace = this.#namespace, signals = true, signal, close, ...definition } = options;
    namespaceName(namespace);
    const given = signal === undefined ? [] : [signal];
    const stop = AbortSignal.any([this.#closed, ...given]);
    const { runtime } = this.#link;
    const release = runtime.hold?.();
    try {
      const bound = await listening(server);
      const host = definition.host ?? (await this.#hostOf(bound.host, stop));
      const provided = { namespace, service, definition, bound: { host, port: bound.port } };
      const held = await this.#own.register(statedInstance(provided, randomHex(4)), stop);
      if (held === undefined) throw stop.reason;
      const own = new OwnInstance({ own: this.#own, held, server, runtime, close });
      if (signals) own.onLeft(leaveOnSignal(() => own.leave()));
      return own;
    } finally {
      release?.();
    }
  }

  /** Deregisters all remaining instances. Their servers stay open. */
  close(): Promise<void> {
    return this.#own.close();
  }

  async #hostOf(bound: string, stop: AbortSignal): Promise<string> {
    for (;;) {
      try {
        const host = await advertisedHost(bound, this.#link);
        this.#outage.over(this);
        return host;
      } catch (error) {
        if (!(error instanceof ClientError) || error.fate === 'final') throw error;
        this.#outage.began(this, error.message);
        await this.#link.runtime.sleep(RETRY_MS, stop);
        stop.throwIfAborted();
      }
    }
  }
}
