// Queries Docker's embedded DNS server, which resolves the short id of each running container in
// the client's user-defined networks.
import { getServers, Resolver } from 'node:dns/promises';
import { isIPv4 } from 'node:net';
import { networkInterfaces } from 'node:os';
import { rangeMatcher } from '../address/address-range.ts';

/**
 * - `resolves`: the container has the address.
 * - `reassigned`: another container of this engine has it.
 * - `absent`: none has it. The container has stopped, or belongs to another engine.
 * - `unavailable`: the server does not respond, as while the engine restarts.
 * - `foreign`: this process is in no container network that contains the address.
 */
export type EngineAnswer = 'resolves' | 'reassigned' | 'absent' | 'unavailable' | 'foreign';

/** Looks up a container's short id, without a cache. Never rejects. */
export type EngineDns = (containerId: string, address: string) => Promise<EngineAnswer>;

const EMBEDDED_DNS = '127.0.0.11';
/** The server answers for its own containers from memory. */
const TIMEOUT_MS = 100;

/** Undefined unless this process runs in such a network. */
export const systemEngineDns = (): EngineDns | undefined =>
  getServers().includes(EMBEDDED_DNS) ? createEngineDns(EMBEDDED_DNS) : undefined;

export function createEngineDns(server: string): EngineDns {
  const resolver = new Resolver({ tries: 1, timeout: 1000 });
  resolver.setServers([server]);
  /** `CONTAINER.NETWORK`. `Resolver.reverse` would read the hosts file first. */
  const nameAt = async (address: string): Promise<string | undefined> => {
    const name = `${address.split('.').toReversed().join('.')}.in-addr.arpa`;
    return (await recordsOf(resolver.resolvePtr(name)))[0];
  };

  return async (containerId, address) => {
    if (!isIPv4(address)) return 'foreign';
    const resolves = async (name: string): Promise<boolean> =>
      (await recordsOf(resolver.resolve4(name))).includes(address);
    if (await resolves(containerId)) return 'resolves';
    const own = ownAddressBeside(address);
    if (own === undefined) return 'foreign';
    // A missing answer counts only if the server knows this container before and after it.
    const ownName = await nameAt(own);
    if (ownName === undefined) return 'unavailable';
    // The id alone resolves in only one of the networks that two containers share.
    const networks = commonSuffixes(ownName, (await nameAt(address)) ?? '');
    // Twice, because a busy engine may answer late.
    for (const network of [...networks, ...networks])
      if (await resolves(containerId + network)) return 'resolves';
    if ((await nameAt(own)) === undefined) return 'unavailable';
    return networks.length > 0 ? 'reassigned' : 'absent';
  };
}

/** The server forwards an unknown name, which may end in any error or in silence. */
const recordsOf = (response: Promise<string[]>): Promise<readonly string[]> =>
  new Promise((resolve) => {
    // Deferred, so that a response that arrived during a pause of this process still counts.
    const timer = setTimeout(() => setImmediate(resolve, []), TIMEOUT_MS);
    void response.then(resolve, () => resolve([])).then(() => clearTimeout(timer));
  });

/** Each starts with a dot. The names of both containers and networks may contain dots. */
const commonSuffixes = (one: string, other: string): readonly string[] =>
  Array.from(one.matchAll(/\./g), ({ index }) => one.slice(index)).filter((suffix) =>
    other.endsWith(suffix),
  );

/** This host's address in the subnet that contains `address`. */
const ownAddressBeside = (address: string): string | undefined =>
  Object.values(networkInterfaces())
    .flatMap((addresses) => addresses ?? [])
    .find(
      ({ family, cidr, address: own }) =>
        family === 'IPv4' &&
        cidr !== null &&
        rangeMatcher([{ address: own, bits: Number(cidr.split('/')[1]) }])(address),
    )?.address;
