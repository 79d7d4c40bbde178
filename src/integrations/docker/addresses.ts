// Chooses the address at which clients reach a container, and the one that the agent probes.
import { isIPv6 } from 'node:net';
import { isWildcard } from '../../shared/net/address/address.ts';
import { isLoopback } from '../../shared/net/address/address-range.ts';
import { InputError } from '../../shared/model/values/input-error.ts';
import { type Binding, type Container, shortId } from './container.ts';
import { NETWORK_LABEL } from './labels.ts';

export interface AddressSettings {
  /** The address of the engine's host. Undefined if the agent cannot detect it. */
  readonly host: string | undefined;
  /** `--docker-network`. */
  readonly network: string | undefined;
}

/** Translates a port of the container, which `label` names. Throws AddressError. */
type PortMapper = (label: string, port: number) => Binding;

export interface Addresses {
  readonly advertised: PortMapper;
  readonly probed: PortMapper;
  /** The short id of the container to which the engine assigned the advertised address, if it did. */
  readonly addressOwner?: string;
}

/** The container has no address for this agent, and may belong to another one. */
export class AddressError extends InputError {}

const at =
  (host: string): PortMapper =>
  (_label, port) => ({ host, port });

/** `attached` names the container's networks that the agent is on. Throws AddressError. */
export function addressesOf(
  container: Container,
  settings: AddressSettings,
  attached: readonly string[],
): Addresses {
  if (container.mode === 'host') {
    const onHost = at(hostOf(settings));
    return { advertised: onHost, probed: onHost };
  }
  const own = networkAddress(container, settings, attached);
  if (own !== undefined)
    return {
      advertised: at(own),
      probed: at(own),
      addressOwner: shortId(container.networkOwner.id),
    };
  const advertised: PortMapper = (label, port) => publishedAt(container, settings, label, port);
  // A published port accepts connections even if nothing listens in the container.
  const direct = container.networks.find(({ name }) => attached.includes(name));
  return { advertised, probed: direct ? at(direct.address) : advertised };
}

function hostOf({ host }: AddressSettings): string {
  if (host !== undefined) return host;
  const problem = "is required, because the agent does not run directly on the engine's host";
  throw new AddressError('--host', `${problem}: set it to that host's address`);
}

function networkAddress(
  { labels, networks }: Container,
  { network }: AddressSettings,
  attached: readonly string[],
): string | undefined {
  const addressIn = (source: string, wanted: string): string => {
    const found = networks.find(({ name }) => name === wanted);
    if (found !== undefined) return found.address;
    const names = networks.map(({ name }) => name).join(', ');
    const fix = `connect it${names && `, or name one of its networks (${names})`}`;
    throw new AddressError(source, `the container is not in the network ${wanted}: ${fix}`);
  };
  const labelled = labels[NETWORK_LABEL];
  // The label does not claim the agent of another project, which shares no network with it.
  const byFlag =
    network === undefined || (labelled && attached.length > 0)
      ? undefined
      : addressIn('--docker-network', network);
  return labelled ? addressIn(NETWORK_LABEL, labelled) : byFlag;
}

function publishedAt(
  { published }: Container,
  settings: AddressSettings,
  label: string,
  port: number,
): Binding {
  const bindings = published.get(port) ?? [];
  // The IPv4 and the IPv6 binding of a random port can have different numbers.
  const wildcard = isIPv6(settings.host ?? '') ? '::' : '0.0.0.0';
  const shared = bindings.find(({ host }) => ['', wildcard, settings.host].includes(host));
  if (shared !== undefined) return { host: hostOf(settings), port: shared.port };
  const specific = bindings.filter(({ host }) => !isWildcard(host));
  const own = specific.find(({ host }) => !isLoopback(host)) ?? specific[0];
  if (own !== undefined) return own;
  const where = bindings.length > 0 ? ` on ${wildcard}` : '';
  const fix = `publish it, or set --docker-network or the label ${NETWORK_LABEL}`;
  throw new AddressError(label, `the container's port ${port} is not published${where}: ${fix}`);
}
