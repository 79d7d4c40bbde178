// The bodies of the Catalog and Health routes, as functions of the entries that they cover.
import { catalogEntry, isNodeEntry, nodeRank } from '../format/entries.ts';
import type { ConsulCheck, ConsulNode, HealthEntry } from '../format/entry-types.ts';
import type { ItemTest } from '../format/filter/filter.ts';
import { serviceLabel } from '../../../shared/model/consul/names.ts';
import { defined } from '../../../shared/lib/assert.ts';
import type { Steps } from '../../../shared/scheduling/time-slicing.ts';
import type { CatalogSource } from './catalog-reader.ts';
import { type EntrySource, sortKey } from './entry-cache.ts';
import { type JsonBody, memberRow, Rows, textBody } from './json-body.ts';

/** What narrows a list. */
interface Criteria {
  /** Applies the node of the path, and `node-meta`. */
  readonly accepts: (entry: HealthEntry) => boolean;
  /** Applies `tag`. */
  readonly acceptsTags: (tags: readonly string[]) => boolean;
  readonly onlyPassing: boolean;
  readonly test: ItemTest;
  /** Whether the request has `filter` or `node-meta`. */
  readonly isNarrowed: boolean;
  /** Whether responses will start at different nodes. */
  readonly rotates?: boolean;
}

export type ListBuilder = (source: CatalogSource, criteria: Criteria) => Steps<JsonBody>;

type CheckView = (check: ConsulCheck) => ConsulCheck;
const unchanged: CheckView = (check) => check;

// The encoders outlive a build, so they are created where they capture nothing else of it.
const healthRows = ({ uncached: { rowOf } }: CatalogSource): Rows<EntrySource> =>
  new Rows((source) => rowOf(source).json);
const entryRows = (
  { uncached: { entryOf } }: CatalogSource,
  encode: (entry: HealthEntry) => string,
): Rows<EntrySource> => new Rows((source) => encode(entryOf(source)));
const checkRows = (
  { uncached: { entryOf } }: CatalogSource,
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

/** Without `filter` and `node-meta`, an unchanged instance is not decoded. */
export const healthEntries: ListBuilder = function* (source, criteria) {
  const { accepts, acceptsTags, onlyPassing, test, isNarrowed, rotates } = criteria;
  const rows = healthRows(source);
  if (rotates) rows.recordLayout();
  yield* source.forEach(function* (from, { entryOf, rowOf }) {
    const entry = isNarrowed ? entryOf(from) : undefined;
    if (entry !== undefined && !(accepts(entry) && (yield* test(entry)))) return;
    const row = rowOf(from, entry);
    if ((row.isPassing || !onlyPassing) && acceptsTags(row.tags)) rows.push(row, from);
  });
  return yield* rows.join('[', ']');
};

export const catalogEntries: ListBuilder = function* (
  source,
  { accepts, acceptsTags, test, rotates },
) {
  const rows = entryRows(source, ENCODERS.catalog);
  if (rotates) rows.recordLayout();
  yield* source.forEach(function* (from, { entryOf }) {
    const entry = entryOf(from);
    const flat = catalogEntry(entry);
    if (!accepts(entry) || !acceptsTags(flat.ServiceTags) || !(yield* test(flat))) return;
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
    yield* source.forEach(function* (from, { entryOf }) {
      const entry = entryOf(from);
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

/** A node list outlives most changes, so up to this size it keeps its JSON. */
const MAX_RETAINED_CHARACTERS = 3_500_000;

export const nodeList: ListBuilder = function* (source, { accepts, test, rotates }) {
  let characters = 0;
  const listed = new Map<string, { rank: number; json: string; from: EntrySource }>();
  yield* source.forEach(function* (from, { entryOf }) {
    const entry = entryOf(from);
    const key = entry.Node.Node.toLowerCase();
    const rank = nodeRank(entry.Node);
    if (rank <= (listed.get(key)?.rank ?? -1) || !accepts(entry) || !(yield* test(entry.Node)))
      return;
    const json = ENCODERS.node(entry);
    characters += json.length - (listed.get(key)?.json.length ?? 0);
    listed.set(key, { rank, json, from });
  });
  const rows =
    characters > MAX_RETAINED_CHARACTERS
      ? entryRows(source, ENCODERS.node)
      : new Rows<EntrySource>();
  if (rotates) rows.recordLayout();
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
    yield* source.forEach(function* (from, { entryOf }) {
      const entry = entryOf(from);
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
  for (const { name, tags } of yield* source.services()) {
    services.add(name, tags);
    yield 1 + tags.length;
  }
  return yield* services.encode();
};

export const filteredServices: ListBuilder = function* (source, { accepts, test }) {
  const services = new ServiceTags();
  yield* source.forEach(function* (from, { entryOf }) {
    const entry = entryOf(from);
    if (accepts(entry) && (yield* test(catalogEntry(entry)))) {
      services.add(entry.Service.Service, entry.Service.Tags);
    }
  });
  return yield* services.encode();
};
