// A complete gRPC Instance message with defaults.
import type { Instance__Output } from '../../src/shared/schema/gen/rollcall/v1/Instance.ts';
import { emptyInstance } from '../../src/shared/model/instance/empty-instance.ts';

export const instanceMessage = (fields: Partial<Instance__Output> = {}): Instance__Output => ({
  ...emptyInstance(),
  namespace: 'default',
  service_name: 'payment',
  instance_id: 'p1',
  host: '10.0.0.1',
  port: 8080,
  weight: 100,
  ttl_ms: 30_000,
  status: 'HEALTHY',
  lifecycle: 'SERVING',
  generation: '1',
  revision: '1',
  registered_at_ms: '1',
  last_heartbeat_ms: '2',
  ...fields,
});
