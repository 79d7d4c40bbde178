// An instance as DNS records describe it. Names and addresses are in wire format, as latin1
// strings, which take less memory than buffers and can be compared.
import { createHash } from 'node:crypto';
import type { EndpointFields, VirtualAddress } from '../../core/registry/index.ts';
import { addressBytes } from './address-bytes.ts';
import { wireLabels } from './wire.ts';
import type { Zone } from './zone.ts';

export interface Endpoint {
  readonly id: string;
  readonly healthy: boolean;
  /** A hash of the id and host, used as the first label of the instance's name in the zone. */
  readonly label: string;
  /** The SRV target: the instance's name in the zone, or its host if that is a host name. */
  readonly target: string;
  /** 4 or 16 bytes; '' if the host is not an IP address. */
  readonly address: string;
  /** The address in the other family. Only endpoints of the `consul.` zone have one. */
  readonly otherAddress?: string | undefined;
  readonly port: number;
  readonly ports: ReadonlyMap<string, number>;
  readonly weight: number;
  /** Set if a traffic split has set the weight. */
  readonly subset?: string | undefined;
  /** In lower case. Only endpoints of the `consul.` zone have tags. */
  readonly tags?: readonly string[];
}

export const wireAddress = (host: string): string => addressBytes(host)?.toString('latin1') ?? '';

/** `domain` is the parent domain of the service's instance names. */
export function endpointOf(instance: EndpointFields, domain: string): Endpoint {
  const { instanceId: id, healthy, host, port, ports, weight, subset } = instance;
  const address = wireAddress(host);
  const label = labelOf(id, host);
  const target = address === '' ? `${wireLabels(host.split('.'))}\0` : wireLabels([label]) + domain;
  return { id, healthy, label, target, address, port, ports, weight, subset };
}

/** Represents a service's virtual address as an endpoint that is always healthy. */
export function virtualEndpoint(entry: VirtualAddress, zone: Zone): Endpoint {
  const { namespace, serviceName, port, ports } = entry;
  const target = zone.virtualName(namespace, serviceName);
  const address = wireAddress(entry.address);
  return { id: '', healthy: true, label: '', target, address, port, ports, weight: 0 };
}

const HEX_DIGITS = 13;
const LABEL_CHARACTERS = 11;

/**
 * The label is short because SRV targets are not compressed (RFC 2782). It changes with the host,
 * so that a resolver cannot combine a new port with a cached old address. With 52 bits, a service
 * of 10,000 instances has a 1 in 90 million chance of a collision.
 */
function labelOf(instanceId: string, host: string): string {
  const digest = createHash('sha1').update(`${instanceId} ${host}`).digest('hex');
  return Number.parseInt(digest.slice(0, HEX_DIGITS), 16)
    .toString(36)
    .padStart(LABEL_CHARACTERS, '0');
}
