// Reads the service that the host of an HTTP request names.
import { DEFAULT_NAMESPACE, LABEL } from '../../../shared/model/values/label.ts';

export interface NamedService {
  readonly service: string;
  /** Undefined if the host has none. */
  readonly namespace: string | undefined;
  /** The domain after `.svc.`, if the host is a name of the registry's DNS server. */
  readonly zone?: string;
}

/** A name of at most 253 characters (RFC 1035), with an optional final dot and port. */
const HOST = /^([a-z\d.-]{0,252}[a-z\d])\.?(?::\d{0,5})?$/;
const FORMS = [
  /^([^.]+)$/,
  /^([^.]+)(?:\.([^.]+))?\.(?:rollcall\.internal|localhost)$/,
  /^([^.]+)(?:\.virtual)?\.([^.]+)\.svc\.(.+)$/,
];
const CONSUL_FORM = /^([^.]+)\.service\.consul$/;

/** `host` is a Host header or the authority of a target. Undefined if it names no service. */
export function parseHost(host: string): NamedService | undefined {
  const name = HOST.exec(host.toLowerCase())?.[1] ?? '';
  const consul = CONSUL_FORM.exec(name)?.[1];
  if (consul !== undefined) return validName(consul, DEFAULT_NAMESPACE);
  for (const form of FORMS) {
    const [, service, namespace, zone] = form.exec(name) ?? [];
    if (service === undefined) continue;
    const named = validName(service, namespace);
    return named && zone !== undefined ? { ...named, zone } : named;
  }
  return undefined;
}

const validName = (service: string, namespace: string | undefined): NamedService | undefined =>
  LABEL.test(service) && LABEL.test(namespace ?? DEFAULT_NAMESPACE)
    ? { service, namespace }
    : undefined;
