// The errors for rejected instance writes, which nodes and the test registry both return.
import { formatAddress } from '../../../shared/net/address/address.ts';
import { invalidArgument, RegistryError } from '../../../shared/model/protocol/registry-error.ts';
import { emptiedText } from '../../../shared/model/health/protection.ts';
import { canSee, type View } from './view.ts';
import type { ApplyResult, EmptiedService } from './command.ts';

/** A long retry delay, because capacity is freed only as fast as TTLs expire. */
const TOO_MANY_INSTANCES_RETRY_MS = 10_000;

/** The message suggests `explain`, which every API offers. */
export const noSuchInstance = (): RegistryError =>
  new RegistryError('notFound', 'no such instance: use explain to see what happened to it', {
    condition: 'no_such_instance',
  });

export const noSuchInstanceAt = (revision: number | string): RegistryError =>
  new RegistryError('notFound', `no such instance at revision ${revision}`);

function wouldEmptyError(service: EmptiedService, view: View | undefined): RegistryError {
  const subject = canSee(view, service.namespace, service.name)
    ? emptiedText(service)
    : 'a service that you may not read';
  return new RegistryError(
    'failedPrecondition',
    `protected: no instance would be left for ${subject}: add instances first, or use force`,
    { condition: 'protected_service' },
  );
}

/** Throws for a result that is no such rejection. `view` is the client's visible scope. */
export function rejectionError(result: ApplyResult, view?: View): RegistryError {
  if (result.kind === 'notFound') return noSuchInstance();
  if (result.kind === 'generationNotCurrent') {
    const [rest, condition] =
      result.current === 0
        ? ([': no such instance', 'no_such_instance'] as const)
        : [` the current generation, which is ${result.current}`];
    const details = { reason: 'generation', field: 'generation', condition } as const;
    return new RegistryError('failedPrecondition', `generation: does not match${rest}`, details);
  }
  if (result.kind === 'taken') {
    const { instanceId, serviceName, generation } = result.holder;
    return new RegistryError(
      'alreadyExists',
      `instance_id: ${instanceId} is held by ${serviceName} at ${formatAddress(result.holder)}, generation ${generation}`,
      { field: 'instance_id' },
    );
  }
  if (result.kind === 'wouldEmpty') return wouldEmptyError(result.service, view);
  if (result.kind === 'requestIdReused')
    return invalidArgument('request_id', 'was used for another request');
  if (result.kind === 'tooManyInstances') {
    return new RegistryError(
      'resourceExhausted',
      result.namespace === undefined
        ? `too many instances in the cluster, limit ${result.limit}`
        : `too many instances in the namespace ${result.namespace}, limit ${result.limit}, each counted once per KiB: deregister some, or raise max_instances`,
      { condition: 'instance_limit', retryAfterMs: TOO_MANY_INSTANCES_RETRY_MS },
    );
  }
  throw new Error(`unexpected result of a write: ${result.kind}`);
}
