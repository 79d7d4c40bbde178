// The host's name, metadata and own checks, as a stored node (docs/design/integrations.md). The
// agent keeps it registered like a service.
import { hostname } from 'node:os';
import { LIVENESS_CHECK } from '../../shared/model/health/condition.ts';
import { ClientError, type InstanceSpec } from '../../client/index.ts';
import type { Details, TextMap } from '../../shared/model/consul/details.ts';
import { nodeRegistration } from '../../integrations/consul/format/stored-node.ts';
import { NODE_SERVICE } from '../../shared/model/consul/stored-node.ts';
import { type ConsulFile, withChecks } from './consul-files.ts';
import type { DefinedService, HostService } from './host-service.ts';

export interface NodeFlags {
  readonly nodeName?: string | undefined;
  readonly nodeMeta?: TextMap | undefined;
}

interface HostDetails extends Details {
  /** The node's fields that come from the agent's flags or files. */
  readonly configured?: { readonly name: boolean; readonly meta: boolean };
}

/** One for each namespace, because a stored node applies to the instances of its own. */
export function hostNodes(
  files: readonly ConsulFile[],
  options: NodeFlags & { readonly configDir: string },
  address: string,
  namespaces: ReadonlySet<string>,
): readonly DefinedService[] {
  const name = options.nodeName ?? files.findLast(({ nodeName }) => nodeName)?.nodeName;
  const meta = {
    ...Object.fromEntries(files.flatMap((one) => [...one.nodeMeta])),
    ...options.nodeMeta,
  };
  const configured = { name: name !== undefined, meta: Object.keys(meta).length > 0 };
  const checks = files.flatMap((one) => one.checks).filter(({ serviceId }) => serviceId === '');
  const sources = files.filter(
    (one) =>
      one.nodeName || one.nodeMeta.size > 0 || one.checks.some((check) => checks.includes(check)),
  );
  const file = sources.map((one) => one.file).join(', ') || options.configDir;
  const node = { name: name ?? hostname(), address, meta };
  return [...namespaces].map((namespace) => {
    const registration = nodeRegistration({ namespace, agent: address }, node);
    const details: HostDetails = { ...registration.details, configured };
    return withChecks(file, { ...registration, details }, checks);
  });
}

/** Keeps what the mirror or an operator has stored for the node, unless the agent configures it. */
export function mergedNode(own: HostDetails, old: HostDetails): Details['node'] {
  if (own.node === undefined || old.node === undefined) return own.node;
  const source = (field: 'name' | 'meta'): Details['node'] =>
    own.configured?.[field] || old.configured?.[field] ? own.node : old.node;
  return { ...old.node, ...own.node, name: source('name')?.name, meta: source('meta')?.meta };
}

/** The effect of a node that the agent cannot write, and the recovery. */
export const staleNodeAdvice = ({ namespace, instance_id }: InstanceSpec): string =>
  "stored checks of the host keep their last status, and a failing one keeps the host's services " +
  `out of rotation: allow the token read,register,deregister:${namespace}/${instance_id} and ` +
  `reload, or run as an administrator: rollcall deregister ${instance_id} --namespace ${namespace}`;

export function nodesWithTtl({
  nodes,
  services,
}: Record<'nodes' | 'services', readonly HostService[]>): readonly HostService[] {
  // The cluster may not allow the agent's default TTL, if no service uses it.
  const ttl_ms = Math.min(...(services.length > 0 ? services : nodes).map(({ ttlMs }) => ttlMs));
  const withTtl = (node: HostService): HostService => {
    const checks = [...(node.instance.checks ?? [])];
    const at = checks.findIndex(({ name }) => name === LIVENESS_CHECK);
    checks[at] = { ...checks[at], reported: { ttl_ms } };
    return { ...node, instance: { ...node.instance, checks } };
  };
  return nodes.map(withTtl);
}

/** Whether the services can do without the nodes that caused this error, which have no own checks. */
export const isOptional = (nodes: readonly HostService[], error: unknown): error is ClientError =>
  error instanceof ClientError &&
  error.resource?.endsWith(`/${NODE_SERVICE}`) === true &&
  nodes.every(({ instance }) => instance.checks?.length === 1);
