// The Compose project of `--docker-project`: its containers, their proxies and their networks.
import { InputError } from '../../shared/model/values/input-error.ts';
import type { Container, ContainerList } from './container.ts';
import type { Engine } from './engine.ts';
import { isOneOff, NETWORK_LABEL, PROXY_LABEL, SERVICE_LABEL } from './labels.ts';
import { ownContainerId } from './socket-mount.ts';

export class ComposeProject {
  readonly name: string;
  /** The networks of each service's proxies. They are kept while a proxy restarts. */
  readonly #proxies = new Map<string, readonly string[]>();
  #joining: Promise<unknown> = Promise.resolve();

  constructor(name: string) {
    this.name = name;
  }

  has({ labels }: Pick<Container, 'labels'>): boolean {
    return labels['com.docker.compose.project'] === this.name;
  }

  /** Returns true if a proxy is new, or has other networks. */
  update(list: ContainerList): boolean {
    const before = JSON.stringify([...this.#proxies]);
    const running = new Map<string, readonly string[]>();
    for (const one of list.values()) {
      if (!this.has(one) || !(PROXY_LABEL in one.labels) || isOneOff(one)) continue;
      const names = one.networks.map(({ name }) => name).toSorted();
      for (const [, service = ''] of one.command.matchAll(/--service[ =]([^\s:]+)/g)) {
        const shared = running.get(service)?.filter((name) => names.includes(name));
        running.set(service, shared ?? names);
      }
    }
    for (const [service, names] of running) this.#proxies.set(service, names);
    return JSON.stringify([...this.#proxies]) !== before;
  }

  /** The network in which the container's proxies reach it. Throws InputError if there is none. */
  networkOf(container: Container): string | undefined {
    const network = this.#choose(container);
    if (network !== undefined || container.networks.length === 0) return network;
    const names = container.networks.map(({ name }) => name).join(', ');
    const fix = `add one of ${names} to the proxy's networks, or name one in this label`;
    throw new InputError(NETWORK_LABEL, `the container shares no network with its proxy: ${fix}`);
  }

  /** Connects the agent's container, if it has one, to the network in which it probes `container`. */
  join(engine: Engine, container: Container, signal: AbortSignal): Promise<void> {
    const network = this.has(container) ? this.#choose(container) : undefined;
    // An image can carry the label, so it must not lead the agent into any other network.
    if (!container.networks.some(({ name }) => name === network)) return Promise.resolve();
    const joined = this.#joining.then(async () => {
      const id = await ownContainerId();
      const own = id === undefined ? undefined : await engine.inspect(id);
      if (!own || !network || own.mode === 'host') return;
      if (!own.networks.some(({ name }) => name === network))
        await engine.connectNetwork(network, own.id, signal);
    });
    this.#joining = joined.catch(() => undefined);
    return joined;
  }

  #choose({ labels, networks }: Container): string | undefined {
    const reachable = this.#proxies.get(labels[SERVICE_LABEL] ?? '');
    const names = networks.map(({ name }) => name).toSorted();
    return labels[NETWORK_LABEL] || names.find((name) => reachable?.includes(name) ?? true);
  }
}
