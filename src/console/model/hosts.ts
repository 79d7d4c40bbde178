// Groups instances by their host address. Copies are left out, because a copy is the same process
// as its original.
import { type Catalogue, type Entry, type Group, zeroCounts } from './catalogue.ts';
import { displayStatus } from './display-status.ts';
import { sortByText } from './natural-order.ts';

/** The hosts with an instance in the namespace ('' for all), sorted by address. */
export function hostsOf(catalogue: Catalogue, namespace: string): readonly Group[] {
  const hosts = new Map<string, Group>();
  for (const service of catalogue.servicesIn(namespace)) {
    for (const entry of service.entries.values()) {
      if (entry.instance.copy_of) continue;
      const name = entry.instance.host.toLowerCase();
      const host = hosts.get(name) ?? emptyHost(name);
      hosts.set(name, host);
      add(host, entry);
    }
  }
  return sortByText(hosts.values(), ({ name }) => name);
}

/** One host, with its instances in all namespaces. Undefined if it has none. */
export function findHost(catalogue: Catalogue, address: string): Group | undefined {
  const host = emptyHost(address.toLowerCase());
  for (const service of catalogue.services()) {
    for (const entry of service.entries.values()) {
      const { copy_of: original, host: name } = entry.instance;
      if (!original && name.toLowerCase() === host.name) add(host, entry);
    }
  }
  return host.entries.size === 0 ? undefined : host;
}

const emptyHost = (name: string): Group => ({
  key: name,
  name,
  entries: new Map(),
  counts: zeroCounts(),
  changedAtMs: 0,
});

function add(host: Group, entry: Entry): void {
  host.entries.set(entry.key, entry);
  host.changedAtMs = Math.max(host.changedAtMs, entry.changedAtMs);
  if (entry.gone === undefined) host.counts[displayStatus(entry.instance)]++;
}
