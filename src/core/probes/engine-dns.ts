// Queries Docker's embedded DNS server, which resolves the short id of each running container in
// the client's user-defined networks.
import { getServers, Resolver } from 'node:dns/promises';
import { isIP } from 'node:net';
import { networkInterfaces } from 'node:os';
import { rangeMatcher } from '../../shared/lib/address-range.ts';
import type { EngineAnswer, EngineDns } from '../ports/engine-dns.ts';
import type { Clock } from '../ports/ports.ts';

const EMBEDDED_DNS = '127.0.0.11';
/** The server answers for its own containers from memory. */
const TIMEOUT_MS = 100;
/** The server forwards an unknown name, so the response code is the upstream's choice. */
const NEGATIVE = new Set(['ENOTFOUND', 'ENODATA', 'ESERVFAIL', 'EREFUSED']);

/** Undefined unless this process runs in such a network. */
export const systemEngineDns = (clock: Clock): EngineDns | undefined =>
  getServers().includes(EMBEDDED_DNS) ? createEngineDns(clock, EMBEDDED_DNS) : undefined;

export function createEngineDns(clock: Clock, server: string): EngineDns {
  const resolver = new Resolver({ tries: 1, timeout: 1000 });
  resolver.setServers([server]);

  /** Resolves with undefined if there is no response in time. */
  const recordsOf = (query: Promise<string[]>): Promise<readonly string[] | undefined> =>
    new Promise((resolve) => {
      // Deferred, so that a response that arrived during a pause of this process still counts.
      const cancel = clock.after(TIMEOUT_MS, () => clock.defer(() => resolve(undefined)));
      void query
        .catch(({ code = '' }: NodeJS.ErrnoException) => (NEGATIVE.has(code) ? [] : undefined))
        .then(resolve)
        .then(cancel);
    });

  return async (containerId, address): Promise<EngineAnswer> => {
    const lookUp = (): Promise<readonly string[] | undefined> =>
      recordsOf(resolver[isIP(address) === 6 ? 'resolve6' : 'resolve4'](containerId));
    if ((await lookUp())?.includes(address)) return 'resolves';
    const own = ownAddressBeside(address);
    if (own === undefined) return 'foreign';
    // An upstream may drop a forwarded query, and a starting engine knows no container. Neither
    // silence nor an error counts unless the server knows this node before and after it.
    const knowsThisNode = async (): Promise<boolean> =>
      Boolean((await recordsOf(resolver.resolvePtr(reverseName(own))))?.length);
    if (!(await knowsThisNode())) return 'unavailable';
    if ((await lookUp())?.includes(address)) return 'resolves';
    return (await knowsThisNode()) ? 'absent' : 'unavailable';
  };
}

/** This host's IPv4 address on the interface whose subnet contains `address`. */
function ownAddressBeside(address: string): string | undefined {
  if (isIP(address) === 0) return undefined;
  return Object.values(networkInterfaces())
    .find((addresses) =>
      addresses?.some(
        (one) =>
          one.cidr !== null &&
          rangeMatcher([{ address: one.address, bits: Number(one.cidr.split('/')[1]) }])(address),
      ),
    )
    ?.find(({ family }) => family === 'IPv4')?.address;
}

/** `Resolver.reverse` would read the hosts file instead of asking the server. */
const reverseName = (address: string): string =>
  `${address.split('.').toReversed().join('.')}.in-addr.arpa`;
