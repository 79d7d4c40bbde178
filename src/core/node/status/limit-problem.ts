// Warns of a shared limit that is nearly used up, and names its largest user.
import type { LimitUse } from '../../registry/index.ts';

const TEXTS: Record<LimitUse['resource'], readonly [what: string, owner: string, remedy: string]> =
  {
    instances: ['instances', 'namespace', 'deregister some, or raise max_instances'],
    addresses: ['virtual addresses', 'namespace', 'give all nodes a wider --virtual-cidr'],
    agents: ['maintenance flags for agents', 'namespace', 'see rollcall maintenance list'],
    grants: ['grants', 'team', 'revoke unused tokens'],
    watches: ['watches', 'team', 'add nodes, or raise max_watches'],
  };

export function limitProblem({ resource, total, max, owner, used, share }: LimitUse): string {
  const [what, kind, remedy] = TEXTS[resource];
  if (share !== undefined) {
    const unit = resource === 'instances' ? ' (one over 1 KiB counts as several)' : '';
    return `the ${kind} ${owner} uses ${used} of its share of ${share} ${what}${unit}: ${remedy}`;
  }
  const largest = owner === '' ? '' : `, ${used} of them by the ${kind} ${owner}`;
  return `${total} of ${max} ${what} are in use${largest}: ${remedy}`;
}
