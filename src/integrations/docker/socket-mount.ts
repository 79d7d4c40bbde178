// An engine that restarts with live restore creates a new socket, and a container that mounts the
// socket as a file keeps the old one. Only a restart of that container mounts the new one.
import { getServers, Resolver } from 'node:dns/promises';
import { readFile } from 'node:fs/promises';
import { errorCode } from '../../shared/lib/errors.ts';
import { shortId } from './container.ts';
import type { Engine } from './engine.ts';

/** The engine's own process serves it, in each container on a user-defined network. */
const ENGINE_DNS = '127.0.0.11';
const DNS_TIMEOUT_MS = 500;
/** An engine that shuts down removes its socket first, and may serve DNS for this long. */
const SHUTDOWN_MS = 15_000;

/** The Docker container in which this process runs, if any. Never rejects. */
export async function ownContainerId(): Promise<string | undefined> {
  const mounts = await readFile('/proc/self/mountinfo', 'utf8').catch(() => '');
  return /\/([\da-f]{64})\/hostname \/etc\/hostname /.exec(mounts)?.[1];
}

export class SocketMount {
  readonly #engine: Engine;
  readonly #resolver = new Resolver({ timeout: DNS_TIMEOUT_MS, tries: 1 });
  /** The id of the agent's container, if the engine would restart it. */
  #ownId: string | undefined;
  #shutdownEndMs: number | undefined;

  constructor(engine: Engine) {
    this.#engine = engine;
    this.#resolver.setServers([ENGINE_DNS]);
  }

  /** Reads the agent's restart policy while that is possible. Never rejects. */
  async onConnect(): Promise<void> {
    this.#shutdownEndMs = undefined;
    if (!getServers().includes(ENGINE_DNS)) return;
    const id = await ownContainerId();
    const own = id && (await this.#engine.inspect(id).catch(() => undefined));
    if (own) this.#ownId = own.isRestartedAgent ? id : undefined;
  }

  /** For each failed connection. False while the engine is down: nothing would restart the agent. */
  async needsRestart(nowMs: number): Promise<boolean> {
    if (this.#ownId === undefined) return false;
    const name = shortId(this.#ownId);
    const responds = await this.#resolver.resolve4(name).then(
      () => true,
      (error: unknown) => !['ECONNREFUSED', 'ETIMEOUT'].includes(errorCode(error)),
    );
    this.#shutdownEndMs = responds ? (this.#shutdownEndMs ?? nowMs + SHUTDOWN_MS) : nowMs;
    return responds && nowMs >= this.#shutdownEndMs && this.#engine.hasDeletedSocket;
  }
}
