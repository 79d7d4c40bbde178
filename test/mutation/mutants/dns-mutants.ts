// DNS server mutants: responses contain removed instances, or no instances.
import { chaos, inArea, type Mutant, tests } from '../mutant.ts';

const dns = inArea('dns');
const services = tests('unit/integrations/dns/services.test.ts');
const campaign = chaos(['killFollower']);

export const dnsMutants: readonly Mutant[] = [
  dns(
    'an unhealthy instance is returned',
    [services, campaign],
    'integrations/dns/endpoint.ts',
    'return { id, healthy, label,',
    'return { id, healthy: healthy || port > 0, label,',
  ),
  dns(
    'a service change is not sent to the DNS thread',
    [services, campaign],
    'integrations/dns/service-feed.ts',
    'this.#changed.add(feed);',
    '',
  ),
  dns(
    'a response is not updated after a removal',
    [tests('unit/integrations/dns/updates.thorough.test.ts'), campaign],
    'integrations/dns/service-feed.ts',
    'else removedIds.push(id);',
    '',
  ),
  dns(
    "the DNS thread is not notified when the node's readiness changes",
    tests('unit/integrations/dns/availability.test.ts'),
    'integrations/dns/server.ts',
    'node.onHealthChange(() => this.#sendHealth()),',
    'node.onHealthChange(() => undefined),',
  ),
  dns(
    'a change appears late',
    tests('unit/integrations/dns/freshness.thorough.test.ts'),
    'integrations/dns/service-feed.ts',
    'const BATCH_MS = 10;',
    'const BATCH_MS = 120;',
  ),
  dns(
    'a drain does not wait for DNS clients',
    [tests('unit/integrations/dns/drains.thorough.test.ts'), campaign],
    'integrations/dns/service-cache.ts',
    'Math.max(0, entry.lastServedMs + ANSWER_LIFETIME_MS - nowMs)',
    'Math.max(0, Math.min(0, entry.lastServedMs + ANSWER_LIFETIME_MS - nowMs))',
  ),
  dns(
    'a truncated response lacks the TC bit',
    tests('unit/integrations/dns/protocol.test.ts'),
    'integrations/dns/reply.ts',
    'FLAG_AA | (isTruncated ? FLAG_TC : 0)',
    'FLAG_AA',
  ),
  dns(
    'the consul zone returns a hidden service',
    [
      tests('unit/integrations/dns/consul-zone.thorough.test.ts'),
      tests('unit/api/tenants.thorough.test.ts'),
    ],
    'integrations/dns/consul-resolver.ts',
    'if (!canSee(view, DEFAULT_NAMESPACE, qname.service))',
    "if (qname.service === '')",
  ),
];
