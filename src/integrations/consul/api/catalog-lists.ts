// The bodies of the Catalog and Health routes, as functions of the entries that they cover.
import { catalogEntry, isNodeEntry, nodeRank } from '../format/entries.ts';
import type { ConsulCheck, ConsulNode, HealthEntry } from '../format/entry-types.ts';
import type { ItemTest } from '../format/filter/filter.ts';
import { serviceLabel } from '../../../shared/model/consul/names.ts';
import { defined } from '../../../shared/lib/assert.ts';
import type { Steps } from '../../../shared/scheduling/time-slicing.ts';
import type { CatalogSource } from './catalog-reader.ts';
import { type EntrySource, jsonOf } from './entry-cache.ts';
import { type JsonBody, memberRow, Rows, textBody } from './json-body.ts';

/** What narrows a list. */
interface Criteria {
  /** Applies the path and the parameters other than `filter`. */
  readonly accepts: (entry: HealthEntry) => boolean;
  readonly test: ItemTest;
  /** Whether responses will start at different nodes. */
  readonly rotates?: boolean;
}

export type ListBuilder = (source: CatalogSource, criteria: Criteria) => Steps<JsonBody>;

type CheckView = (check: ConsulCheck) => ConsulCheck;
const unchanged: CheckView = (check) => check;

/** Consul orders by node, then by id, ignoring case. Ids that differ only in case stay distinct. */
const sortKey = (node: string, id: string): string => `${`${node}\0${id}`.toLowerCase()}\0${id}`;

// The encoders outlive a build, so they are created where they capture nothing else of it.
const entryRows = (
  { entryOf }: CatalogSource,
  encode: (entry: HealthEntry) => string,
): Rows<EntrySource> => new Rows((source) => encode(entryOf(source)));
const checkRows = (
  { entryOf }: CatalogSource,
  present: CheckView,
): Rows<{ from: EntrySource; at: number }> =>
  new Rows(({ from, at }) =>
    JSON.stringify(present(defined(entryOf(from).Checks[at], 'a listed check'))),
  );
const ENCODERS = {
  catalog: (entry) => JSON.stringify(catalogEntry(entry)),
  node: (entry) => JSON.stringify(entry.Node),
  map: ({ Service: service }) => memberRow(service.ID, service).json,
  list: (entry) => JSON.stringify(entry.Service),
} satisfies Record<string, (entry: HealthEntry) => string>;

export const healthEntries: ListBuilder = function* (source, { accepts, test, rotates }) {
  const rows = entryRows(source, JSON.stringify);
  if (rotates) rows.recordLayout();
  yield* source.forEach(function* (item) {
    const { entry } = item;
    if (!accepts(entry) || !(yield* test(entry))) return;
    rows.push(
      {
        key: sortKey(entry.Node.Node, entry.Service.ID),
        json: jsonOf(item),
      },
      item.source,
    );
  });
  return yield* rows.join('[', ']');
};

export const catalogEntries: ListBuilder = function* (source, { accepts, test, rotates }) {
  const rows = entryRows(source, ENCODERS.catalog);
  if (rotates) rows.recordLayout();
  yield* source.forEach(function* ({ entry, source: from }) {
    const flat = catalogEntry(entry);
    if (!accepts(entry) || !(yield* test(flat))) return;
    rows.push(
      {
        key: sortKey(flat.Node, flat.ServiceID),
        json: JSON.stringify(flat),
      },
      from,
    );
  });
  return yield* rows.join('[', ']');
};

/** Lists the checks that `isWanted` selects. A node's check appears once, not once per instance. */
export const checkList = (
  isWanted: (check: ConsulCheck) => boolean,
  present = unchanged,
): ListBuilder =>
  function* (source, { accepts, test, rotates }) {
    const rows = checkRows(source, present);
    if (rotates) rows.recordLayout();
    const nodeChecks = new Set<string>();
    yield* source.forEach(function* ({ entry, source: from }) {
      if (!accepts(entry)) return;
      for (const [at, listed] of entry.Checks.entries()) {
        const check = present(listed);
        const key = sortKey(check.Node, check.CheckID);
        if (!isWanted(check) || (check.ServiceID === '' && nodeChecks.has(key))) continue;
        if (check.ServiceID === '') nodeChecks.add(key);
        if (yield* test(check)) rows.push({ key, json: JSON.stringify(check) }, { from, at });
      }
    });
    return yield* rows.join('[', ']');
  };

export const nodeList: ListBuilder = function* (source, { accepts, test, rotates }) {
  const rows = entryRows(source, ENCODERS.node);
  if (rotates) rows.recordLayout();
  const listed = new Map<string, { rank: number; json: string; from: EntrySource }>();
  yield* source.forEach(function* ({ entry, source: from }) {
    const key = entry.Node.Node.toLowerCase();
    const rank = nodeRank(entry.Node);
    if (rank <= (listed.get(key)?.rank ?? -1) || !accepts(entry) || !(yield* test(entry.Node)))
      return;
    listed.set(key, { rank, json: ENCODERS.node(entry), from });
  });
  for (const [key, { json, from }] of listed) {
    rows.push({ key, json }, from);
    yield 1;
  }
  return yield* rows.join('[', ']');
};

/** A node with its services, which are a map by ID in catalog/node and a list in node-services. */
export const nodeServices = (form: 'map' | 'list'): ListBuilder =>
  function* (source, { accepts, test }) {
    const rows = entryRows(source, ENCODERS[form]);
    const found: { node?: ConsulNode } = {};
    yield* source.forEach(function* ({ entry, source: from }) {
      if (!accepts(entry)) return;
      if (found.node === undefined || nodeRank(entry.Node) > nodeRank(found.node))
        found.node = entry.Node;
      const { Service: service } = entry;
      if (isNodeEntry(entry) || !(yield* test(service))) return;
      const key = form === 'map' ? service.ID : sortKey('', service.ID);
      rows.push({ key, json: ENCODERS[form](entry) }, from);
    });
    if (found.node === undefined) {
      return textBody(form === 'map' ? 'null' : '{"Node":null,"Services":null}');
    }
    const start = `{"Node":${JSON.stringify(found.node)},"Services":`;
    return yield* form === 'map' ? rows.join(`${start}{`, '}}') : rows.join(`${start}[`, ']}');
  };

/** The services and their tags, by label, under the first spelling of each name. */
class ServiceTags {
  readonly #services = new Map<string, { readonly name: string; readonly tags: Set<string> }>();

  add(name: string, tags: readonly string[]): void {
    const label = serviceLabel(name);
    const service = this.#services.get(label) ?? { name, tags: new Set() };
    for (const tag of tags) if (tag !== '') service.tags.add(tag);
    this.#services.set(label, service);
  }

  *encode(): Steps<JsonBody> {
    const rows = new Rows();
    for (const { name, tags } of this.#services.values()) {
      rows.push(memberRow(name, [...tags]));
      yield 1 + tags.size;
    }
    return yield* rows.join('{', '}');
  }
}

/** Uses the registry's tag counts, so the cost does not grow with the number of instances. */
export const allServices: ListBuilder = function* (source) {
  const services = new ServiceTags();
  for (const { entry, tags } of yield* source.services()) {
    services.add(entry.Service.Service, tags);
    yield 1 + tags.length;
  }
  return yield* services.encode();
};

export const filteredServices: ListBuilder = function* (source, { accepts, test }) {
  const services = new ServiceTags();
  yield* source.forEach(function* ({ entry }) {
    if (accepts(entry) && (yield* test(catalogEntry(entry)))) {
      services.add(entry.Service.Service, entry.Service.Tags);
    }
  });
  return yield* services.encode();
};
