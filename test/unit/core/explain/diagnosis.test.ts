// The cause that a diagnosis gives for a service.
import { expect, test } from 'vitest';
import { diagnose } from '../../../../src/core/explain/diagnosis.ts';
import { newSession } from '../registry/definitions/definition-fixture.ts';
import { registerBatch, reportedCheck } from '../registry/fixtures.ts';

test.for([
  [500, 400],
  [1500, 1400],
] as const)('the counts add up to all %i failing instances', ([size, rest]) => {
  const { registry, apply } = newSession();
  const checks = [reportedCheck('disk', 0, { initialStatus: 'unhealthy' })];
  const items = Array.from({ length: size }, (_, at) => ({
    instanceId: `i-${at}`,
    port: 1 + at,
    checks,
  }));
  apply(registerBatch(...items.map((item) => ({ ...item, serviceName: 'web' }))));
  expect(diagnose(registry, undefined, 'default', 'web')?.cause).toMatch(
    new RegExp(`^100 .*, and ${rest} more$`),
  );
});
