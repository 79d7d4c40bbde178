// Decides which instances run on the machine that --host names. One machine may be registered under
// several names and addresses.
import { canonicalHost } from '../../../shared/model/routing/endpoint.ts';
import { isIP } from 'node:net';
import { parseCopyId } from '../../../shared/model/routing/copy-id.ts';
import {
  type Location,
  MAX_HOSTS,
  namesOf,
} from '../../../shared/model/lifecycle/host-maintenance.ts';
import { errorCode } from '../../../shared/lib/errors.ts';
import { nearestWord } from '../../../shared/text/nearest-word.ts';
import { plural } from '../../../shared/text/plural.ts';
import type { Instance__Output } from '../../../shared/schema/gen/rollcall/v1/Instance.ts';
import type { CliContext } from '../context.ts';

/** The time for all lookups of one list. */
const LOOKUP_BUDGET_MS = 10_000;
/** The system resolver runs in libuv's thread pool. */
const LOOKUP_CONCURRENCY = 4;
/** Any other error leaves the addresses of the name unknown. */
const NO_SUCH_NAME = new Set(['ENOTFOUND', 'ENODATA', 'EINVAL']);

const spellingsOf = (location: Location): readonly string[] => namesOf(location).map(canonicalHost);

const firstLabel = (name: string): string => (isIP(name) === 0 ? name.replace(/\..*/, '') : name);

const isShortOrLongForm = (one: string, other: string): boolean =>
  firstLabel(one) === other || one === firstLabel(other);

/** A copy follows its original, and cannot be changed itself. */
export const isOriginal = ({ instance_id: id }: Pick<Instance__Output, 'instance_id'>): boolean =>
  parseCopyId(id) === undefined;

export class Machine {
  readonly #names: readonly string[];
  readonly #context: CliContext;
  readonly #usesDns: boolean;
  /** The addresses of each host that was seen. Undefined if the lookup got no response. */
  readonly #addresses = new Map<string, readonly string[] | undefined>();

  constructor(names: readonly string[], usesDns: boolean, context: CliContext) {
    this.#names = names.map(canonicalHost);
    this.#usesDns = usesDns;
    this.#context = context;
  }

  get name(): string {
    return this.#names.join(', ');
  }

  /** Resolves the hosts of these instances. Call it before `includes`. */
  async resolve(locations: readonly Location[]): Promise<void> {
    const hosts = new Set([...this.#names, ...locations.flatMap(spellingsOf)]);
    const unseen = [...hosts].filter((host) => !this.#addresses.has(host));
    // RFC 6761 reserves .invalid, which the leases of mirrors use.
    const needsLookup = (host: string): boolean =>
      this.#usesDns && isIP(host) === 0 && !host.endsWith('.invalid');
    for (const host of unseen) {
      if (needsLookup(host)) this.#addresses.set(host, undefined);
      else this.#addresses.set(host, isIP(host) === 0 ? [] : [host]);
    }
    const queue = unseen.filter(needsLookup).toReversed();
    const work = async (): Promise<void> => {
      for (let name = queue.pop(); name !== undefined; name = queue.pop()) await this.#lookUp(name);
    };
    let timer: NodeJS.Timeout | undefined;
    await Promise.race([
      Promise.all(Array.from({ length: LOOKUP_CONCURRENCY }, work)),
      new Promise((resolve) => (timer = setTimeout(resolve, LOOKUP_BUDGET_MS))),
    ]);
    clearTimeout(timer);
    queue.length = 0;
  }

  async #lookUp(name: string): Promise<void> {
    try {
      const addresses = await this.#context.lookupHost(name);
      this.#addresses.set(name, [...new Set(addresses.map(canonicalHost))]);
    } catch (error) {
      if (NO_SUCH_NAME.has(errorCode(error) ?? '')) this.#addresses.set(name, []);
    }
  }

  /** A name with several addresses of one family may be that of several machines, so it has none. */
  #ownAddresses(host: string): readonly string[] {
    const addresses = this.#addresses.get(host) ?? [];
    return new Set(addresses.map(isIP)).size === addresses.length ? addresses : [];
  }

  includes(location: Location): boolean {
    const spellings = spellingsOf(location);
    if (spellings.some((one) => this.#names.includes(one))) return true;
    const own = this.#names.flatMap((name) => this.#ownAddresses(name));
    return spellings.some((one) =>
      this.#ownAddresses(one).some((address) => own.includes(address)),
    );
  }

  /** Whether the host is a form of one of the machine's names, or shares an address with one. */
  #isSimilar(host: string): boolean {
    const addresses = this.#addresses.get(host) ?? [];
    return this.#names.some(
      (name) =>
        isShortOrLongForm(name, host) ||
        this.#addresses.get(name)?.some((address) => addresses.includes(address)),
    );
  }

  /**
   * Given the host names in use, returns the hosts whose instances the other methods need to see.
   * Empty if they need all.
   */
  async relatedHosts(names: readonly string[]): Promise<readonly string[]> {
    await this.resolve(names.map((host) => ({ host })));
    const unresolved = [...this.#names, ...names].some((one) => !this.#addresses.get(one));
    const [first = ''] = this.#names;
    const related = new Set([
      ...this.#names.flatMap((name) => [name, ...(this.#addresses.get(name) ?? [])]),
      ...names.filter((name) => this.#isSimilar(name)),
      // For the suggestion.
      (isIP(first) === 0 && nearestWord(first, names)) || first,
    ]);
    return unresolved || related.size > MAX_HOSTS ? [] : [...related];
  }

  /** Warnings about instances that are not included, but may run on this machine. */
  warnings(locations: readonly Location[]): readonly string[] {
    const excluded = locations.filter((one) => !this.includes(one));
    const hosts = [...new Set(excluded.map(({ host }) => canonicalHost(host)))];
    return hosts
      .filter((host) => this.#isSimilar(host))
      .map(
        (host) =>
          `instances on ${host} are not included: if it is this machine, add --host ${host}`,
      );
  }

  /** Names an excluded short or long form of a name that DNS cannot tell from it, or returns ''. */
  aliasProblem(locations: readonly Location[]): string {
    if (!this.#usesDns) return '';
    // Many systems resolve their own name to a loopback address, which identifies no machine.
    const isLocated = (name: string): boolean =>
      (this.#addresses.get(name) ?? []).some(
        (address) => !/^(?:127\.0\.[01]\.1|::1)$/.test(address),
      );
    const alias = locations
      .filter((one) => !this.includes(one))
      .map(({ host }) => canonicalHost(host))
      .find((host) =>
        this.#names.some(
          (name) => isShortOrLongForm(name, host) && !(isLocated(name) && isLocated(host)),
        ),
      );
    if (alias === undefined) return '';
    return `${alias} may be the same machine: add --host ${alias}, or if it is not, pass --no-resolve and a --host for each name and address of the machine`;
  }

  /** Why instances on this machine may have been missed, or '' if every lookup got a response. */
  lookupProblem(locations: readonly Location[]): string {
    const excluded = locations.filter((one) => !this.includes(one));
    const unresolved = [...new Set([...this.#names, ...excluded.flatMap(spellingsOf)])].filter(
      (host) => this.#addresses.get(host) === undefined,
    );
    if (unresolved.length === 0 || excluded.length === 0) return '';
    const names = `${plural(unresolved.length, 'host name')}, such as ${unresolved[0]}`;
    return `DNS did not respond for ${names}: retry, or pass --no-resolve and a --host for each name and address of the machine`;
  }

  /** A suffix for the error about a host without instances, or ''. */
  suggestion(locations: readonly Location[]): string {
    const [name = ''] = this.#names;
    // A similar address is that of another machine.
    if (isIP(name) !== 0) return '';
    const match = nearestWord(name, new Set(locations.map(({ host }) => host)));
    return match === undefined ? '' : ` (Did you mean ${match}?)`;
  }
}
