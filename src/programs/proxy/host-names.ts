// Reads the service that the host of an HTTP request names.
import { DEFAULT_NAMESPACE, LABEL } from '../../shared/model/label.ts';

export interface NamedService {
  readonly service: string;
  /** Undefined if the host has none. */
  readonly namespace: string | undefined;
}

/** A name of at most 253 characters (RFC 1035), with an optional final dot and port. */
const HOST = /^([a-z\d.-]{0,252}[a-z\d])\.?(?::\d{0,5})?$/;
const FORMS = [
  /^([^.]+)$/,
  /^([^.]+)(?:\.([^.]+))?\.(?:rollcall\.internal|localhost)$/,
  // The names of the registry's DNS server. Its zone is a setting of the nodes, so any is accepted.
  /^([^.]+)(?:\.virtual)?\.([^.]+)\.svc\./,
];
const CONSUL_FORM = /^([^.]+)\.service\.consul$/;

/** `host` is a Host header or the authority of a target. Undefined if it names no service. */
export function parseHost(host: string): NamedService | undefined {
  const name = HOST.exec(host.toLowerCase())?.[1] ?? '';
  const consul = CONSUL_FORM.exec(name)?.[1];
  if (consul !== undefined) return validName(consul, DEFAULT_NAMESPACE);
  for (const form of FORMS) {
    const [, service, namespace] = form.exec(name) ?? [];
    if (service !== undefined) return validName(service, namespace);
  }
  return undefined;
}

const validName = (service: string, namespace: string | undefined): NamedService | undefined =>
  LABEL.test(service) && LABEL.test(namespace ?? DEFAULT_NAMESPACE)
    ? { service, namespace }
    : undefined;
