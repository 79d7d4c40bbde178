// The client-supplied part of an instance, as nodes hold it.
import type { Protos } from '../../schema/messages.ts';
import type { FieldName } from './instance-fields.ts';
import type { HealthCheck, Stored } from './stored-check.ts';

type Instance = Required<Protos['Instance']>;

export type Origin = Stored<Required<Protos['Origin']>>;

/**
 * Validated, and with defaults filled in. Encoded canonically by instance-codec.ts. Fields with a
 * level may be absent.
 */
export interface InstanceBody
  extends Stored<Omit<Instance, FieldName<{ isState: true } | { level: number }> | 'checks'>>,
    Partial<Stored<Pick<Instance, Exclude<FieldName<{ level: number }>, 'origin'>>>> {
  readonly checks: readonly HealthCheck[];
  readonly origin?: Origin | undefined;
}
