// Parses xDS resource names: SERVICE, SERVICE.NAMESPACE or PORTNAME.SERVICE.NAMESPACE.
import { DEFAULT_NAMESPACE, LABEL } from './label.ts';

export interface XdsTarget {
  readonly namespace: string;
  readonly service: string;
  /** '' selects the main port. */
  readonly portName: string;
}

/** Ignores case and a trailing `:NUMBER`. Undefined if the name cannot denote a service. */
export function parseXdsName(name: string): XdsTarget | undefined {
  const labels = name.toLowerCase().replace(/:\d+$/, '').split('.');
  if (labels.length > 3 || !labels.every((label) => LABEL.test(label))) return undefined;
  const portName = labels.length === 3 ? labels.shift() : undefined;
  const [service = '', namespace = DEFAULT_NAMESPACE] = labels;
  return { namespace, service, portName: portName ?? '' };
}
