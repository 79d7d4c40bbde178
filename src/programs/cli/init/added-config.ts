// The configuration of `rollcall init --add`: an existing host's, with the new node's identity. The
// settings of a new cluster would change this cluster's behaviour once the node leads.
import { isDeepStrictEqual } from 'node:util';
import type { Document } from 'yaml';
import { parseAddress } from '../../../shared/config/address.ts';
import { yamlLibrary } from '../../../shared/input/yaml-library.ts';
import { formatAddress, isWildcard } from '../../../shared/net/address/address.ts';
import { joinOf, listenHost, type PlannedNode, tlsSettings } from './host-files.ts';

export interface ExistingNode extends PlannedNode {
  /** The text of its configuration file. */
  readonly config: string;
}

interface AddedConfig {
  readonly text: string;
  /** The host whose settings were copied. */
  readonly source: string;
  /** The settings in which the existing hosts differ. */
  readonly differing: readonly string[];
}

/** These describe how one node became a member. */
const NOT_COPIED = ['initial_members', 'replica', 'replaces_lost_cluster'] as const;
const LOCAL_HOSTS: ReadonlySet<string> = new Set(['127.0.0.1', '::1', 'localhost']);

const settingsOf = (document: Document): Readonly<Record<string, unknown>> => document.toJS();

/** The new node's host in an address setting. */
function movedHost(key: string, host: string, from: PlannedNode, to: PlannedNode): string {
  if (key.startsWith('advertise_')) return to.host;
  const fitsAnyHost = isWildcard(host) || LOCAL_HOSTS.has(host);
  return fitsAnyHost && host !== listenHost(from.host) ? host : listenHost(to.host);
}

function copyFor(node: PlannedNode, from: ExistingNode, join: string): Document {
  // Values stay strings, as the server reads them.
  const document = yamlLibrary().parseDocument(from.config, { schema: 'failsafe' });
  for (const key of NOT_COPIED) document.delete(key);
  for (const [key, value] of Object.entries(settingsOf(document))) {
    const address = /^(listen|advertise)_/.test(key) ? parseAddress(String(value)) : undefined;
    if (address === undefined) continue;
    const host = movedHost(key, address.host, from, node);
    document.set(key, formatAddress({ ...address, host }));
  }
  for (const [key, value] of Object.entries({ node_id: node.id, join, ...tlsSettings(node.id) }))
    document.set(key, value);
  return document;
}

/** Copies the most common configuration of `members`, and among equals the oldest node's. */
export function addedConfig(node: PlannedNode, members: readonly ExistingNode[]): AddedConfig {
  const copies = members
    .toSorted((a, b) => a.id.localeCompare(b.id, 'en', { numeric: true }))
    .map((member) => {
      const document = copyFor(node, member, joinOf(members));
      return { source: member.host, document, settings: settingsOf(document) };
    });
  const count = ({ settings }: (typeof copies)[number]): number =>
    copies.filter((one) => isDeepStrictEqual(one.settings, settings)).length;
  const chosen = copies.reduce((best, one) => (count(one) > count(best) ? one : best));
  const keys = new Set(copies.flatMap(({ settings }) => Object.keys(settings)));
  return {
    text: chosen.document.toString({ lineWidth: 0 }),
    source: chosen.source,
    differing: [...keys].filter((key) =>
      copies.some(({ settings }) => !isDeepStrictEqual(settings[key], chosen.settings[key])),
    ),
  };
}
