// Produces the agent's configuration: at the start, at each reload, and when the host's address
// changes. A new address applies to the files as they were last loaded.
import { ClientError, type ClientRuntime } from '../../client/index.ts';
import { ConfigError } from '../../shared/config/config-error.ts';
import { messageOf } from '../../shared/lib/errors.ts';
import {
  type AgentConfig,
  configAt,
  type ConfigOptions,
  type HostFiles,
  readFiles,
} from './config-dir.ts';
import { hostAddress, type HostNetwork } from './host-address.ts';
import type { SyncContext } from './service-sync.ts';

interface SourceOptions extends ConfigOptions {
  readonly network: HostNetwork;
  readonly runtime: ClientRuntime;
  readonly log: SyncContext['log'];
  readonly stop: AbortSignal;
  /** The files are readable, but the start waits for the network or the registry. */
  readonly onWaiting?: () => void;
  readonly agent: {
    configure(config: AgentConfig): void;
    readonly config: AgentConfig | undefined;
  };
}

const POLL_MS = 1000;
/** The pause before another attempt at an address that was rejected. */
const RETRY_MS = 30_000;

export const noInterface = ({ configuredAddress }: HostFiles): string =>
  `no interface matches ${configuredAddress}: correct the template, or pass --host`;

export class ConfigSource {
  readonly #options: SourceOptions;
  #queue = Promise.resolve();
  #lastMove = { address: '', atMs: 0 };

  constructor(options: SourceOptions) {
    this.#options = options;
  }

  /** Resolves once the agent is configured or stopped. Rejects if the files are invalid. */
  async start(): Promise<void> {
    const started = this.#loadFirst();
    this.#queue = started.catch(() => undefined);
    await started;
    void this.#followAddress();
  }

  /** Never rejects. */
  reload(): Promise<void> {
    return this.#enqueue(async (current) => {
      const { network, agent } = this.#options;
      const files = await readFiles(this.#options, current.files);
      const isSame = files.configuredAddress === current.files.configuredAddress;
      const kept = isSame ? current.address : undefined;
      const address = kept ?? (await hostAddress(network, files.configuredAddress));
      if (address === undefined) throw new ConfigError(noInterface(files));
      agent.configure(await configAt(this.#options, files, address));
    });
  }

  #enqueue(work: (current: AgentConfig) => Promise<void>): Promise<void> {
    const { agent, log } = this.#options;
    this.#queue = this.#queue
      .then(() => agent.config && work(agent.config))
      .catch((error: unknown) => {
        log('warn', 'reload-failed', `nothing was reloaded: ${messageOf(error)}`);
      });
    return this.#queue;
  }

  /** Retries, because a host may start before its network or the registry. */
  async #loadFirst(): Promise<void> {
    const { network, agent, runtime, log, stop } = this.#options;
    const files = await readFiles(this.#options);
    for (let attempt = 0; !stop.aborted; attempt++) {
      let problem = `the network: ${noInterface(files)}`;
      try {
        const address = await hostAddress(network, files.configuredAddress);
        if (address) return agent.configure(await configAt(this.#options, files, address));
      } catch (error) {
        if (!(error instanceof ClientError) || error.fate === 'final') throw error;
        problem = `the registry: ${error.message}`;
      }
      if (attempt === 0) {
        log('warn', 'sync-failed', `waiting for ${problem}`);
        this.#options.onWaiting?.();
      }
      await runtime.sleep(POLL_MS, stop);
    }
  }

  async #followAddress(): Promise<void> {
    const { runtime, stop } = this.#options;
    while (!stop.aborted) {
      await this.#enqueue((current) => this.#checkAddress(current));
      await runtime.sleep(POLL_MS, stop);
    }
  }

  async #checkAddress(current: AgentConfig): Promise<void> {
    const { network, agent, runtime, log } = this.#options;
    const { files, address: old } = current;
    // Without a route, the agent's own calls fail and are logged.
    const address = await hostAddress(network, files.configuredAddress, old).catch(() => old);
    if (address === old || agent.config !== current) return;
    const move = { address: address ?? 'none', atMs: runtime.now() };
    if (move.address === this.#lastMove.address && move.atMs < this.#lastMove.atMs + RETRY_MS)
      return;
    this.#lastMove = move;
    const next = address === undefined ? noInterface(files) : `its services move to ${address}`;
    log('warn', 'address-changed', `the host no longer has the address ${old}, and ${next}`);
    if (address !== undefined) agent.configure(await configAt(this.#options, files, address));
  }
}
