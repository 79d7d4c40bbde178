// Presents the cluster's members as Consul presents its servers: as the service `consul`.
import { parseAddress } from '../../../shared/config/address.ts';
import { consulCheck, SERF_CHECK } from '../format/entry-checks.ts';
import type { ConsulNode, ConsulService, HealthEntry } from '../format/entry-types.ts';
import { nodeUuid } from '../../../shared/model/consul/names.ts';
import type { Member } from '../../../core/ports/peer-protocol.ts';

export const MEMBER_SERVICE = 'consul';

const INDEXES = { CreateIndex: 1, ModifyIndex: 1 };

export function memberEntry({ nodeId, peerAddress }: Member, datacenter: string): HealthEntry {
  const { host, port } = parseAddress(peerAddress) ?? { host: peerAddress, port: 0 };
  const node: ConsulNode = {
    ID: nodeUuid(nodeId),
    Node: nodeId,
    Address: host,
    Datacenter: datacenter,
    TaggedAddresses: { lan: host, wan: host },
    Meta: {},
    ...INDEXES,
  };
  const service: ConsulService = {
    ID: MEMBER_SERVICE,
    Service: MEMBER_SERVICE,
    Tags: [],
    Address: '',
    Meta: {},
    Port: port,
    Weights: { Passing: 1, Warning: 1 },
    EnableTagOverride: false,
    ...INDEXES,
  };
  return { Node: node, Service: service, Checks: [consulCheck(SERF_CHECK, node)] };
}
