// Omits an optional check field that the registry has rejected. Version 0.2.0 did not send these
// fields, so its programs may have any value in them. Only the registry knows the valid ones.
import { problemOf } from '../../shared/model/error-catalogue.ts';
import { ClientError } from '../core/client-error.ts';
import { warnInvalidOption } from '../core/option-names.ts';
import type { InstanceSpec } from './registration.ts';
import { CHECK_FIELDS } from '../../shared/model/instance/check-fields.ts';

const OPTIONAL_FIELDS = new Set<string>(
  CHECK_FIELDS.filter(({ isStrict }) => !isStrict).map(({ name }) => name),
);
const CHECK_FIELD = /checks\[(\d+)\]\.(http\.)?(\w+)$/;

/** Returns the instance without the field that `error` names, and warns. Rethrows other errors. */
export function withoutRejectedField(instance: InstanceSpec, error: unknown): InstanceSpec {
  if (!(error instanceof ClientError) || error.status !== 'INVALID_ARGUMENT') throw error;
  const [path, position, isHttp, field = ''] = CHECK_FIELD.exec(error.field ?? '') ?? [];
  const { checks = [] } = instance;
  const check = checks[Number(position)];
  // Reports refer to a reported check by its name.
  if (check === undefined || check.reported || !OPTIONAL_FIELDS.has(field)) throw error;
  const { [field]: value, ...rest }: Record<string, unknown> = { ...(isHttp ? check.http : check) };
  if (value === undefined) throw error;
  warnInvalidOption(`${path}: ${problemOf(error)}`);
  const changed = isHttp ? { ...check, http: rest } : rest;
  return { ...instance, checks: checks.with(Number(position), changed) };
}
