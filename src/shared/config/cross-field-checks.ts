// Rejects settings that are valid one by one, but not together.
import { isWildcard } from '../net/address/address.ts';
import { parseAddress } from './address.ts';
import { ConfigError } from './config-error.ts';
import { hidesConsulZone } from './consul-settings.ts';
import type { ParsedConfig } from './schema.ts';
import { type Setting, settingName } from './setting-errors.ts';
import { OFF } from './value-schemas.ts';
import { hostWithin } from './virtual-range.ts';

type NameOf = (key: string) => string;

/** @throws ConfigError */
export function checkCombinations(
  parsed: ParsedConfig,
  settings: ReadonlyMap<string, Setting>,
  consulDomains: readonly string[],
): void {
  const nameOf: NameOf = (key) => settingName(key, settings);
  checkElectionTimeout(parsed, nameOf);
  checkAdvertised(parsed, nameOf);
  // Check virtual_cidr only if it is set explicitly. A node's address may lie in the default range,
  // where it is unlikely to collide with a service's virtual address.
  const conflict = settings.has('virtual_cidr')
    ? hostWithin(parsed.virtual_cidr, hostsOf(parsed))
    : undefined;
  if (conflict !== undefined) {
    throw new ConfigError(
      `${nameOf('virtual_cidr')}: contains ${conflict}, the address of a node: use a range that no machine uses`,
    );
  }
  checkDnsZone(parsed, consulDomains, nameOf);
}

function checkAdvertised(parsed: ParsedConfig, nameOf: NameOf): void {
  for (const listener of ['client', 'peer', 'http'] as const) {
    const listen = parsed[`listen_${listener}`];
    if (listen === OFF || parsed[`advertise_${listener}`] !== undefined) continue;
    const address = parseAddress(listen);
    if (address !== undefined && isWildcard(address.host)) {
      throw new ConfigError(
        `${nameOf(`advertise_${listener}`)}: required, because other hosts cannot connect to ${nameOf(`listen_${listener}`)} ${listen}`,
      );
    }
  }
}

function checkElectionTimeout(parsed: ParsedConfig, nameOf: NameOf): void {
  if (parsed.election_ms < 3 * parsed.heartbeat_ms) {
    throw new ConfigError(
      `${nameOf('election_ms')}: ${parsed.election_ms} is less than three heartbeats of ${parsed.heartbeat_ms} ms`,
    );
  }
}

function checkDnsZone(parsed: ParsedConfig, domains: readonly string[], nameOf: NameOf): void {
  if (parsed.listen_dns === OFF || parsed.listen_consul === OFF) return;
  if (!domains.some((one) => hidesConsulZone(parsed.dns_zone, parsed.consul_datacenter, one)))
    return;
  throw new ConfigError(
    `${nameOf('dns_zone')}: ${parsed.dns_zone} would hide names of the Consul zone, which ${nameOf('listen_consul')} enables: use another zone, such as cluster.local`,
  );
}

/** The hosts of this node and of the other nodes in its configuration. */
function hostsOf(parsed: ParsedConfig): readonly string[] {
  const { listen_client, listen_peer, listen_http, listen_dns, listen_consul } = parsed;
  const { advertise_client, advertise_peer, advertise_http, initial_members, join } = parsed;
  const local = [
    listen_client,
    listen_peer,
    listen_http,
    listen_dns,
    listen_consul,
    parsed.listen_probes,
  ];
  const others = [advertise_client, advertise_peer, advertise_http, ...(join ?? [])];
  const members = (initial_members ?? []).map(({ peerAddress }) => peerAddress);
  return [...local, ...others, ...members].flatMap((text) => parseAddress(text ?? '')?.host ?? []);
}
