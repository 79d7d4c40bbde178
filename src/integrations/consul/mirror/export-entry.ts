// Maps a local instance to the entry that `--both-ways` writes to Consul's catalog.
import type { TextMap } from '../../../shared/model/consul/details.ts';
import { nodeOf, serviceOf } from '../format/entries.ts';
import type { ConsulStatus } from '../format/entry-types.ts';
import { defaultCheckName, nodeUuid } from '../../../shared/model/consul/names.ts';
import { EXPORT_META, EXPORT_PREFIX, statusOf } from './copy.ts';
import type { LocalInstance } from './local-instances.ts';
import type { CatalogInstance } from './responses.ts';

/** Where an entry is in the catalog. */
export interface EntryName {
  readonly node: string;
  readonly id: string;
  readonly service: string;
}

export interface ExportEntry extends EntryName {
  readonly status: ConsulStatus;
  /** Equal to `contentOf` the catalog's entry once that is up to date. */
  readonly content: string;
  /** Set for a stored node. Other instances on one node can disagree about its metadata. */
  readonly nodeMeta: TextMap | undefined;
  /** The body of catalog/register. */
  readonly body: object;
}

/** Consul's rules for metadata keys are stricter than those of the native API. */
const consulMeta = (meta: Readonly<Record<string, string>>): Map<string, string> =>
  new Map(
    Object.entries(meta)
      .map(([key, value]) => [key.replaceAll(/[^\w-]/gu, '_'), value] as const)
      .filter(([key]) => !key.startsWith('consul-')),
  );

/** The entry has one check with the instance's overall status, so that one write replaces it all. */
export function exportEntry(
  { instance, identity }: LocalInstance,
  status: ConsulStatus,
  stored: LocalInstance | undefined,
): ExportEntry {
  const local = stored
    ? nodeOf(stored.instance, '', stored.identity)
    : nodeOf(instance, '', identity);
  const nodeMeta = { ...Object.fromEntries(consulMeta(local.Meta)), ...EXPORT_META };
  const service = serviceOf(instance, identity);
  const { ID: id, Service: name, Tags, Port, Weights, TaggedAddresses } = service;
  const node = EXPORT_PREFIX + local.Node;
  // The instances of a shared agent have one node but different addresses.
  const address = service.Address || instance.host;
  const meta = consulMeta(service.Meta);
  const body = {
    ID: nodeUuid(node),
    Node: node,
    Address: local.Address,
    NodeMeta: nodeMeta,
    Service: {
      ID: id,
      Service: name,
      Tags,
      Address: address,
      Port,
      Weights,
      TaggedAddresses,
      Meta: Object.fromEntries(meta),
    },
    Check: {
      CheckID: `service:${id}`,
      Name: defaultCheckName(name),
      Notes: 'The status of the instance in Rollcall',
      ServiceID: id,
      Status: status,
    },
  };
  const compared = { name, address, port: Port, tags: Tags, meta, weights: Weights };
  const content = fingerprint({ ...compared, taggedAddresses: TaggedAddresses }, status);
  return { node, id, service: name, status, content, body, nodeMeta: stored && nodeMeta };
}

export const contentOf = (entry: CatalogInstance): string =>
  fingerprint(entry.service, entry.checks.length === 0 ? undefined : statusOf(entry));

type Compared = Pick<
  CatalogInstance['service'],
  'name' | 'address' | 'port' | 'tags' | 'meta' | 'weights' | 'taggedAddresses'
>;

function fingerprint(service: Compared, status: ConsulStatus | undefined): string {
  const { name, address, port, tags, meta, weights, taggedAddresses = {} } = service;
  const pairs = Array.from(meta, (pair) => JSON.stringify(pair)).toSorted();
  const tagged = Object.entries(taggedAddresses)
    .map(([key, one]) => `${key} ${one.Address} ${one.Port}`)
    .toSorted();
  const { Passing: passing, Warning: warning } = weights;
  return JSON.stringify([name, address, port, tags, pairs, tagged, passing, warning, status]);
}
