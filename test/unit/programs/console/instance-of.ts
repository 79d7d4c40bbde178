// Builds an instance in the HTTP API's format, with overridable defaults.
import type { Instance, WatchMessage } from '../../../../src/programs/console/model/messages.ts';

export const instanceOf = (id: string, more: Partial<Instance> = {}): Instance => ({
  namespace: 'default',
  service_name: 'payment',
  instance_id: id,
  host: '10.0.0.1',
  port: 8080,
  status: 'healthy',
  metadata: {},
  tags: [],
  version: '',
  region: '',
  zone: '',
  weight: 100,
  ports: {},
  ttl_ms: 30_000,
  generation: '1',
  revision: '1',
  registered_at_ms: '1',
  last_heartbeat_ms: '1',
  maintenance: false,
  lifecycle: 'serving',
  checks: [],
  deregister_after_ms: 0,
  condition: '',
  subset: '',
  copy_of: '',
  registered_weight: 0,
  ...more,
});

type Change = WatchMessage['changes'][number];

export const put = (instance: Instance): Change => ({
  kind: 'put',
  instance,
  reason: '',
  actor: '',
});
export const remove = (instance: Instance, reason = ''): Change => ({
  kind: 'remove',
  instance,
  reason,
  actor: '',
});

export const messageOf = (
  changes: readonly Change[],
  more: Partial<WatchMessage> = {},
): WatchMessage => ({
  revision: '1',
  resume_token: '',
  reset: false,
  more: false,
  changes,
  age_ms: 0,
  membership_index: '1',
  call_policies: [],
  unreadable_services: [],
  exempt_services: [],
  ...more,
});
