// Parses xDS resource names: SERVICE, SERVICE.NAMESPACE, PORTNAME.SERVICE.NAMESPACE, or a service's
// DNS name.
import { DEFAULT_NAMESPACE, LABEL } from '../values/label.ts';

export interface XdsTarget {
  readonly namespace: string;
  readonly service: string;
  /** '' selects the main port. */
  readonly portName: string;
}

const DNS_NAME = /^(?:(?:_([^.]+)\.)?_tcp\.)?([^.]+)(?:\.virtual)?\.([^.]+)\.svc(?:\.(.+))?$/;

const hostOf = (name: string): string => name.toLowerCase().replace(/\.?(:\d+)?$/, '');

/** Ignores case and a trailing `:NUMBER`. Undefined if the name does not have one of the short forms. */
export function parseXdsName(name: string): XdsTarget | undefined {
  const labels = hostOf(name).split('.');
  if (labels.length > 3 || !labels.every((label) => LABEL.test(label))) return undefined;
  const portName = labels.length === 3 ? labels.shift() : undefined;
  const [service = '', namespace = DEFAULT_NAMESPACE] = labels;
  return { namespace, service, portName: portName ?? '' };
}

/** Parses a DNS name, which may end at `.svc`. Without `dnsZone`, any domain may follow. */
export function parseXdsDnsName(name: string, dnsZone?: string): XdsTarget | undefined {
  const [, portName, service, namespace, domain] = DNS_NAME.exec(hostOf(name)) ?? [];
  if (service === undefined || (domain && dnsZone && domain !== dnsZone)) return undefined;
  return parseXdsName(`${portName ? `${portName}.` : ''}${service}.${namespace}`);
}
