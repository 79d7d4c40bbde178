// Groups instances by their host address, incrementally, because regrouping 10,000 instances takes
// longer than a frame. Copies are left out: a copy is the same process as its original.
import { displayStatus } from './display-status.ts';
import { type Entry, type Group, zeroCounts } from './group.ts';
import { naturalKey, sortByText } from './natural-order.ts';

/** The scopes that list an instance: '' for all namespaces, and its own namespace. */
const scopesOf = ({ instance }: Entry): readonly string[] =>
  instance.copy_of ? [] : ['', instance.namespace];

/** The position of the first host that does not sort before `name`. */
function lowerBound(sorted: readonly Group[], name: string): number {
  const key = naturalKey(name);
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (naturalKey(sorted[middle]?.name ?? '') < key) low = middle + 1;
    else high = middle;
  }
  return low;
}

export class HostIndex {
  /** By scope, then by lower-case address. */
  readonly #hosts = new Map<string, Map<string, Group>>();
  /** By scope. A list is sorted when it is first read, and then kept in order. */
  readonly #sorted = new Map<string, Group[]>();
  readonly #onChange: (host: Group) => void;

  constructor(onChange: (host: Group) => void) {
    this.#onChange = onChange;
  }

  /** The hosts with an instance in the namespace ('' for all), sorted by address. */
  list(namespace: string): readonly Group[] {
    const sorted = this.#sorted.get(namespace) ?? [
      ...sortByText(this.#hosts.get(namespace)?.values() ?? [], ({ name }) => name),
    ];
    this.#sorted.set(namespace, sorted);
    return [...sorted];
  }

  /** One host, with its instances in all namespaces. */
  find(address: string): Group | undefined {
    return this.#hosts.get('')?.get(address.toLowerCase());
  }

  add(entry: Entry): void {
    const name = entry.instance.host.toLowerCase();
    for (const scope of scopesOf(entry)) {
      const hosts = this.#hosts.get(scope) ?? new Map<string, Group>();
      this.#hosts.set(scope, hosts);
      let host = hosts.get(name);
      if (host === undefined) {
        host = { key: name, name, entries: new Map(), counts: zeroCounts(), changedAtMs: 0 };
        hosts.set(name, host);
        const sorted = this.#sorted.get(scope);
        sorted?.splice(lowerBound(sorted, name), 0, host);
      }
      host.entries.set(entry.key, entry);
      host.changedAtMs = entry.changedAtMs;
      this.#count(host, entry, 1);
    }
  }

  remove(entry: Entry | undefined): void {
    if (entry === undefined) return;
    for (const scope of scopesOf(entry)) {
      const hosts = this.#hosts.get(scope);
      const host = hosts?.get(entry.instance.host.toLowerCase());
      if (hosts === undefined || host === undefined) continue;
      host.entries.delete(entry.key);
      this.#count(host, entry, -1);
      if (host.entries.size > 0) continue;
      hosts.delete(host.name);
      const sorted = this.#sorted.get(scope);
      sorted?.splice(lowerBound(sorted, host.name), 1);
      if (hosts.size === 0) this.#hosts.delete(scope);
    }
  }

  #count(host: Group, { instance, gone }: Entry, delta: number): void {
    if (gone === undefined) host.counts[displayStatus(instance)] += delta;
    this.#onChange(host);
  }
}
