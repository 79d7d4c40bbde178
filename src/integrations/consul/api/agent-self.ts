// The client's own node, and the routes that describe it: agent/self and agent/members.
import { recordEntry } from '../format/entries.ts';
import type { ConsulNode } from '../format/entry-types.ts';
import { nodeName, nodeUuid } from '../../../shared/model/consul/names.ts';
import { DEFAULT_NAMESPACE } from '../../../shared/model/values/label.ts';
import { canSee, canSeeAnyIn } from '../../../core/registry/index.ts';
import { AccessError } from '../../../api/auth/access-error.ts';
import { MEMBER_SERVICE, memberEntry } from './members.ts';
import { accessOf } from './read-barrier.ts';
import { type ConsulCall, type ConsulContext, type ConsulRoute, jsonResponse } from './route.ts';
import { clientOwner } from './writes/lookup.ts';

type NodeSummary = Pick<ConsulNode, 'ID' | 'Node' | 'Address' | 'Meta'>;

/** Typed clients require these. The values are those of a live Consul agent. */
const GOSSIP_FIELDS = {
  Port: 8301,
  Status: 1,
  ProtocolMin: 1,
  ProtocolMax: 5,
  ProtocolCur: 2,
  DelegateMin: 2,
  DelegateMax: 5,
  DelegateCur: 4,
};
/** Nomad reads these, and warns of each one that is missing. */
const NO_MESH = { ConnectEnabled: false, GRPCPort: -1, GRPCTLSPort: -1, DNSPort: -1, DNSAddrs: [] };

export function ownNode(context: ConsulContext, call: ConsulCall): NodeSummary {
  const { namespace, agent } = clientOwner(context, call);
  const stored = context.node.registry.agents.node(namespace, agent);
  if (stored !== undefined) return recordEntry(stored, '').Node;
  const name = nodeName(agent);
  return { ID: nodeUuid(name), Node: name, Address: call.agentAddress(), Meta: {} };
}

export function selfRoutes(context: ConsulContext): readonly ConsulRoute[] {
  // An upstream has real members.
  const routes = context.settings.upstream === undefined ? { self, members } : { self };
  return Object.entries(routes).map(([name, describe]) => ({
    method: 'GET',
    path: `/agent/${name}`,
    handle: async (call) => jsonResponse(describe(context, call)),
  }));
}

const memberOf = ({ settings }: ConsulContext, node: NodeSummary, role: 'consul' | 'node') => ({
  Name: node.Node,
  Addr: node.Address,
  Tags: {
    role,
    dc: settings.datacenter,
    id: node.ID,
    build: `${settings.version}:`,
    vsn: '2',
    segment: '',
  },
  ...GOSSIP_FIELDS,
});

function self(context: ConsulContext, call: ConsulCall): object {
  const { datacenter, version } = context.settings;
  const node = ownNode(context, call);
  const config = {
    Datacenter: datacenter,
    PrimaryDatacenter: datacenter,
    NodeName: node.Node,
    NodeID: node.ID,
    Revision: 'rollcall',
    Version: version,
  };
  return {
    Config: { ...config, Server: false },
    DebugConfig: { ...config, ...NO_MESH, AdvertiseAddrLAN: node.Address },
    Member: memberOf(context, node, 'node'),
    Meta: mayRead(context, call) ? node.Meta : {},
  };
}

/** agent/self needs no token, and ignores an invalid one. */
function mayRead(context: ConsulContext, { caller, namespace }: ConsulCall): boolean {
  try {
    return canSeeAnyIn(accessOf(context, caller).view, namespace);
  } catch (error) {
    if (error instanceof AccessError) return false;
    throw error;
  }
}

function members(context: ConsulContext, call: ConsulCall): object {
  const { view } = accessOf(context, call.caller);
  const visible = canSee(view, DEFAULT_NAMESPACE, MEMBER_SERVICE)
    ? context.node.status().members
    : [];
  const servers = visible.map((one) => memberOf(context, memberEntry(one, '').Node, 'consul'));
  if (call.query.has('wan')) return servers;
  return [memberOf(context, ownNode(context, call), 'node'), ...servers];
}
