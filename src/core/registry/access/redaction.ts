// The header values, query string and body of a check often carry credentials. They are visible
// only to principals that may register the service, and could therefore replace them anyway.
import { isCopyId } from '../../../shared/model/routing/copy-id.ts';
import { coversName } from '../../../shared/model/access/name-pattern.ts';
import { decodeInstance, encodeBody } from '../instance/instance-codec.ts';
import type { Selector } from '../model/selector.ts';
import type { HealthCheck, InstanceRecord } from '../instance/types.ts';
import { allows, type Grant } from '../model/grant.ts';
import { canSeeInstance, type View, viewOf } from '../model/view.ts';
import { REDACTED, redactPath } from '../../../shared/model/access/redact-secrets.ts';

/**
 * Returns the services whose check credentials a principal may read, or undefined for all services
 * (as without access control). With a selector, only the rules that overlap it count, so that more
 * clients get the same `View.key` and share cached encodings.
 */
export function secretScope(grant: Grant | undefined, selector?: Selector): View | undefined {
  if (grant === undefined) return undefined;
  const { namespace = '*', services = [] } = selector ?? {};
  return viewOf(
    grant.rules.filter(
      (rule) =>
        rule.permissions.includes('register') &&
        (namespace === '*' || coversName(rule.namespace, namespace)) &&
        (services.length === 0 || services.some((name) => coversName(rule.service, name))),
    ),
  );
}

/**
 * Redacts the record's check credentials unless `scope`, from `secretScope`, covers its service.
 * For responses only.
 */
export function redact(record: InstanceRecord, scope: View | undefined): InstanceRecord {
  if (record.health === undefined || canSeeInstance(scope, record)) return record;
  const instance = decodeInstance(record.encoded);
  if (!instance.checks.some(hasCredentials)) return record;
  const body = encodeBody({ ...instance, checks: instance.checks.map(redactCheck) });
  const registryFields = record.encoded.subarray(record.bodyLength);
  const encoded = new Uint8Array(body.length + registryFields.length);
  encoded.set(body);
  encoded.set(registryFields, body.length);
  return { ...record, encoded, encodedFrom: 0, bodyLength: body.length };
}

/**
 * A failing response may reveal internals. A copy grants nothing, because any reader of its original
 * can define one.
 */
export function visibleBody(
  body: string,
  { namespace, serviceName, instanceId }: InstanceRecord,
  grant: Grant | undefined,
): string {
  if (body === '' || grant === undefined) return body;
  const mayRead =
    allows(grant, 'register', namespace, serviceName) ||
    allows(grant, 'operate', namespace, serviceName);
  return mayRead && !isCopyId(instanceId) ? body : REDACTED;
}

const hasCredentials = ({ target }: HealthCheck): boolean =>
  target.kind === 'http' &&
  (target.headers.size > 0 || target.path.includes('?') || target.body !== '');

function redactCheck(check: HealthCheck): HealthCheck {
  const { target } = check;
  if (target.kind !== 'http') return check;
  const headers = new Map(Array.from(target.headers.keys(), (name) => [name, REDACTED]));
  const body = target.body && REDACTED;
  return { ...check, target: { ...target, headers, body, path: redactPath(target.path) } };
}
