// Rewrites the shared validator's errors, which name the fields of an Instance, to name Consul's.
import { problemOf } from '../../../shared/model/protocol/error-catalogue.ts';
import type { RegistryError } from '../../../shared/model/protocol/registry-error.ts';
import type { Registration } from './registration.ts';

const SERVICE_FIELDS = new Map([
  ['service_name', 'Name'],
  ['instance_id', 'ID'],
  ['host', 'Address'],
  ['port', 'Port'],
  ['ports', 'Ports'],
  ['metadata', 'Meta'],
  ['tags', 'Tags'],
  ['region', 'Locality.Region'],
  ['zone', 'Locality.Zone'],
]);
const CHECK_FIELDS = new Map([
  ['name', 'CheckID'],
  ['method', 'Method'],
  ['headers', 'Header'],
  ['host', 'Header.Host'],
  ['body', 'Body'],
  ['tls_server_name', 'TLSServerName'],
]);
const SIZE_FIX = 'shorten Meta, Tags or the checks, or raise --limit-record-bytes';

/** The message for an invalidArgument error about `instanceOf(registration)`. */
export function consulFieldError(error: RegistryError, { checks }: Registration): string {
  const { field = '', tooMany } = error;
  const problem = problemOf(error);
  const [, name = '', position, rest = ''] =
    /^instance\.(\w+)(?:\[(\d+)\])?(.*)$/.exec(field) ?? [];
  if (name === 'checks' && position === undefined) {
    const hasEarlier = checks.some(({ path }) => path === undefined);
    const fix = hasEarlier
      ? 'this includes the registered ones; deregister some, or set ?replace-existing-checks'
      : 'remove some, or raise --limit-checks';
    return `Checks: ${problem}: ${fix}`;
  }
  const check = name === 'checks' ? checks[Number(position)] : undefined;
  if (check !== undefined) {
    const leaf =
      CHECK_FIELDS.get(rest.split('.').at(-1) ?? '') ?? check.check.target.kind.toUpperCase();
    return `${check.path ? `${check.path}.` : ''}${leaf}: ${problem}`;
  }
  if (name === 'tags' && (tooMany === 'tags' || tooMany === 'bytes')) {
    return `Tags: ${problem}: raise --limit-${position === undefined ? 'tags' : 'tag-bytes'}`;
  }
  const consulName = SERVICE_FIELDS.get(name);
  if (consulName !== undefined) return `${consulName}: ${problem}`;
  return tooMany === 'bytes'
    ? `The service is too large (${problem}): ${SIZE_FIX}`
    : `The service ${problem}`;
}
