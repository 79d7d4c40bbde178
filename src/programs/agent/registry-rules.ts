// Applies a node's validation to the batch that the agent would register, without contacting a node.
import { decodeInstance, parseInstance } from '../../core/registry/index.ts';
import { ConfigError } from '../../shared/config/config-error.ts';
import { limitNames, type Limits, limitSpecs } from '../../shared/config/limits.ts';
import { LIFECYCLE_NAMES, STATUS_NAMES } from '../../shared/input/instance-definition.ts';
import { RegistryError } from '../../shared/model/protocol/registry-error.ts';
import { checkCount } from '../../shared/model/values/text.ts';
import { instanceBytes } from '../../shared/schema/instance-bytes.ts';
import type { HostService } from './host-service.ts';
import { inheritedResult, successor } from './takeover.ts';

/** No cluster accepts what these reject. */
export const WIDEST_LIMITS = Object.fromEntries(
  limitNames.map((name) => [name, limitSpecs[name][name.endsWith('MinMs') ? 'min' : 'max']]),
) as Limits;

/** Names the file of a service that the registry rejects. */
export function rejectionOf(
  { file, instance }: HostService,
  { field, message }: { readonly field?: string | undefined; readonly message: string },
): string {
  const problem = message.replace(/instances\[\d+\]/, 'instance');
  const note = field?.endsWith('.checks') ? ', including the one that the agent adds' : '';
  return `${file}: ${instance.instance_id}: ${problem}${note}`;
}

const numberOf = (names: readonly unknown[], name: unknown): number =>
  Math.max(0, names.indexOf(name));

/** Throws RegistryError. */
function recordBytes(service: HostService, limits: Limits): number {
  const statuses = service.checks.map(
    (check) => [check.definition.name, inheritedResult(service, check, undefined)?.status] as const,
  );
  const instance = successor(service, new Map(statuses), undefined);
  const input = {
    ...decodeInstance(instanceBytes(instance)),
    status: numberOf(STATUS_NAMES, instance.status),
    lifecycle: numberOf(LIFECYCLE_NAMES, instance.lifecycle),
  };
  return parseInstance('instance', input, limits).body.length;
}

/** Throws ConfigError, which ends with `advice`, if a cluster with these limits rejects the batch. */
export function checkBatch(
  configDir: string,
  batch: readonly HostService[],
  limits: Limits,
  advice = '',
): void {
  const check = <T>(work: () => T, describe: (error: RegistryError) => string): T => {
    try {
      return work();
    } catch (error) {
      throw error instanceof RegistryError ? new ConfigError(describe(error) + advice) : error;
    }
  };
  let bytes = 0;
  for (const service of batch) {
    bytes += check(
      () => recordBytes(service, limits),
      (error) => rejectionOf(service, error),
    );
  }
  const totals = [
    [batch.length, 'instances', limits.batchInstances],
    [bytes, 'bytes', limits.batchBytes],
  ] as const;
  // A single instance is not sent as a batch.
  for (const [count, unit, limit] of batch.length > 1 ? totals : []) {
    check(
      () => checkCount('all services', count, unit, limit),
      ({ message }) => `${configDir}: ${message} (batch_${unit})`,
    );
  }
}
