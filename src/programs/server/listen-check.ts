// Test-binds listen addresses before startup, so that a port conflict gives a clear error instead
// of a half-started node.
import { createSocket } from 'node:dgram';
import { createServer, isIPv6 } from 'node:net';
import { ConfigError } from '../../shared/config/config-error.ts';
import { type Address, formatAddress } from '../../shared/net/address/address.ts';
import { messageOf, errorCode } from '../../shared/lib/errors.ts';
import { listenAtHost } from '../../core/transport/host-listener.ts';

/** A listen address and the flag that sets it. */
interface ListenSpec {
  readonly address: Address;
  /** The flag, such as `--listen-client`. */
  readonly name: string;
  /** The port is also needed for UDP. */
  readonly udp?: true | undefined;
}

/** Resolves to the address, with port 0 replaced by a free port. Throws ConfigError. */
export async function checkListen(address: Address, name: string, udp?: true): Promise<Address> {
  const bound = await bind({ address, name, udp });
  await bound.release();
  return bound.address;
}

/**
 * Binds all addresses at the same time, to detect conflicts between the listeners. Results are in
 * input order; undefined means a disabled listener.
 */
export async function checkListeners(
  listeners: readonly (ListenSpec | undefined)[],
): Promise<readonly (Address | undefined)[]> {
  const bindings: Binding[] = [];
  const found: (Address | undefined)[] = [];
  try {
    for (const listener of listeners) {
      const conflict = bindings.find(({ address }) => address.port === listener?.address.port);
      const binding = listener === undefined ? undefined : await bind(listener, conflict?.name);
      if (binding !== undefined) bindings.push(binding);
      found.push(binding?.address);
    }
    return found;
  } finally {
    for (const one of bindings) await one.release();
  }
}

interface Binding {
  readonly address: Address;
  readonly name: string;
  release(): Promise<void>;
}

/** The maximum number of attempts to find a port that is free for both TCP and UDP. */
const MAX_ATTEMPTS = 20;

async function bind(spec: ListenSpec, conflict = ''): Promise<Binding> {
  const { address, name, udp } = spec;
  for (let attempt = 1; ; attempt++) {
    const bound = await bindTcp(spec, conflict);
    try {
      if (udp) await tryUdp(bound.address);
      return bound;
    } catch (error) {
      await bound.release();
      if (address.port === 0 && attempt < MAX_ATTEMPTS) continue;
      throw bindError(`${name}: ${formatAddress(address)} ${listenProblem(error)} for UDP`, error);
    }
  }
}

function tryUdp({ host, port }: Address): Promise<void> {
  const socket = createSocket(isIPv6(host) ? 'udp6' : 'udp4');
  return new Promise((resolve, reject) => {
    socket.once('error', reject);
    socket.bind({ address: host, port, exclusive: true }, () => socket.close(() => resolve()));
  });
}

async function bindTcp({ address, name }: ListenSpec, conflict: string): Promise<Binding> {
  try {
    const listener = await listenAtHost(address, () => createServer((socket) => socket.destroy()));
    const bound = { host: address.host, port: listener.port };
    return { address: bound, name, release: () => listener.close() };
  } catch (error) {
    const taken = errorCode(error) === 'EADDRINUSE' && conflict !== '';
    const subject = `${name}: ${formatAddress(address)}`;
    if (taken) throw new ConfigError(`${subject} is in use by ${conflict}`);
    throw bindError(`${subject} ${listenProblem(error)}`, error);
  }
}

/** The same address may work later. */
export class AddressUnavailable extends ConfigError {}

const TEMPORARY = new Set(['EADDRINUSE', 'EADDRNOTAVAIL', 'ENOTFOUND', 'EAI_AGAIN']);

export const bindError = (message: string, cause: unknown): ConfigError =>
  TEMPORARY.has(errorCode(cause)) ? new AddressUnavailable(message) : new ConfigError(message);

const BIND_ERROR_TEXTS: Readonly<Record<string, string>> = {
  EADDRINUSE: 'is already in use',
  EADDRNOTAVAIL: 'is not an address of this machine',
  EACCES: 'requires privileges that this process lacks',
  ENOTFOUND: 'does not resolve',
  EAI_AGAIN: 'temporarily does not resolve',
};

/** Describes a bind error, as a phrase that follows the address. */
export function listenProblem(error: unknown): string {
  return BIND_ERROR_TEXTS[errorCode(error)] ?? `cannot be bound: ${messageOf(error)}`;
}
