// The endpoints and the resource records of the `consul.` zone.
import { identityOf, type TaggedAddresses } from '../../shared/model/consul/details.ts';
import { plainHost } from '../consul/format/check-probe.ts';
import { hasSplitWeight, serviceOf } from '../consul/format/entries.ts';
import { MAX_LABEL_BYTES } from '../../shared/model/values/label.ts';
import { decodeEndpoint, decodeInstance } from '../../core/registry/index.ts';
import { addressName, type ConsulZone } from './consul-names.ts';
import { type Endpoint, wireAddress } from './endpoint.ts';
import {
  addressRecords,
  type Answer,
  hasSplit,
  MAX_MESSAGE_BYTES,
  NO_RECORDS,
  SectionWriter,
  typeOf,
} from './records.ts';
import { SplitSample } from './split-sample.ts';
import type { HostPort, Warnings } from './thread-messages.ts';
import { MAX_NAME_BYTES, MAX_SRV_WEIGHT, RR_TYPE, wireLabels } from './wire.ts';

/** Clients do not cache these answers, so drains do not wait for them to expire. */
export const CONSUL_TTL_SECONDS = 0;
const SRV_PRIORITY = 1;
const NO_PORTS: ReadonlyMap<string, number> = new Map();

/** `target` is set only for a host name. A host that DNS cannot represent is never returned. */
export function hostEndpoint({ id, host, port }: HostPort): Endpoint {
  const address = wireAddress(host);
  const target = address === '' ? wireHostName(host) : '';
  const healthy = address !== '' || target !== '';
  return { id, healthy, label: id, target, address, port, ports: NO_PORTS, weight: 1 };
}

/** Returns '' for an invalid name. The address of a node can be any text. */
export function wireHostName(host: string): string {
  const labels = host.replace(/\.$/, '').split('.');
  const name = `${wireLabels(labels)}\0`;
  const isValid = labels.every(
    (label) => label.length <= MAX_LABEL_BYTES && /^[\w-]+$/.test(label),
  );
  return isValid && name.length <= MAX_NAME_BYTES ? name : '';
}

export function consulEndpoint(
  encoded: Uint8Array,
  { warningIds, onlyPassing }: Warnings,
): Endpoint {
  const instance = decodeInstance(encoded);
  const { instanceId: id, host, port, status } = instance;
  const identity = identityOf(instance);
  const { Weights: weights } = serviceOf(instance, identity);
  const weight = identity !== undefined && warningIds.has(id) ? weights.Warning : weights.Passing;
  const endpoint = hostEndpoint({ id, host, port });
  const tags = instance.tags.filter(({ length }) => length < MAX_NAME_BYTES);
  return {
    ...endpoint,
    otherAddress: otherAddressOf(endpoint, identity?.details.taggedAddresses),
    healthy: endpoint.healthy && status === 'healthy' && !(onlyPassing && warningIds.has(id)),
    weight: Math.min(Math.max(weight, 0), MAX_SRV_WEIGHT),
    subset: hasSplitWeight(instance) ? decodeEndpoint(encoded).subset : undefined,
    tags: tags.map((tag) => tag.toLowerCase()),
  };
}

/** The tagged LAN address in the family that the endpoint's own IP address is not in. */
function otherAddressOf({ address }: Endpoint, tagged: TaggedAddresses = {}): string | undefined {
  const host = tagged[address.length === 4 ? 'lan_ipv6' : 'lan_ipv4']?.Address;
  const other = address === '' || host === undefined ? '' : wireAddress(plainHost(host));
  return other === '' || other.length === address.length ? undefined : other;
}

const records = new SectionWriter();
const additional = new SectionWriter();
const finish = (): Answer => ({
  records: records.finish(),
  additional: additional.finish(),
  rotates: true,
});

/** The answer to any type other than SRV: addresses, or a CNAME if no endpoint has an address. */
export function hostRecords(type: number, endpoints: readonly Endpoint[]): Answer {
  if (endpoints.length > 0 && endpoints.every(({ address }) => address === '')) {
    const isSplit = hasSplit(endpoints);
    let sum = 0;
    const weightSums = endpoints.map(({ weight }) => (sum += isSplit ? weight : 1));
    return { ...NO_RECORDS, targets: endpoints.map(({ target }) => target), weightSums };
  }
  const wantsAddresses = type === RR_TYPE.a || type === RR_TYPE.aaaa || type === RR_TYPE.any;
  return wantsAddresses ? addressRecords(type, endpoints, CONSUL_TTL_SECONDS) : NO_RECORDS;
}

/**
 * Unlike in the native zone, instances on one host share a target, and port 0 is included. The
 * additional records repeat the targets' names, because rotation would invalidate pointers.
 */
export function consulSrvRecords(endpoints: readonly Endpoint[], zone: ConsulZone): Answer {
  /** The (weight, port) pairs already written for each target, to skip duplicate records. */
  const seen = new Map<string, Set<number>>();
  const targetOf = ({ address, target }: Endpoint): string =>
    address === '' ? target : addressName(address, zone);
  for (const endpoint of endpoints) {
    if (records.full) break;
    const { address, weight, port } = endpoint;
    const target = targetOf(endpoint);
    const known = seen.get(target) ?? new Set();
    if (known.has((weight << 16) | port)) continue;
    seen.set(target, known.add((weight << 16) | port));
    records.addSrv({ target, port, weight }, SRV_PRIORITY, CONSUL_TTL_SECONDS);
    const isFull = records.length + additional.length > MAX_MESSAGE_BYTES;
    if (address === '' || known.size > 1 || isFull) continue;
    additional.add(target, typeOf(address), address, CONSUL_TTL_SECONDS);
  }
  if (!hasSplit(endpoints)) return finish();
  let split: SplitSample | undefined;
  const sample = (capacityBytes: number, rotationOffset: number): Answer => {
    split ??= new SplitSample(endpoints, (one) => ({ ...one, target: targetOf(one) }));
    for (const data of split.take(capacityBytes, rotationOffset)) {
      records.addSrv(data, SRV_PRIORITY, CONSUL_TTL_SECONDS);
    }
    return finish();
  };
  return { ...finish(), sample };
}
