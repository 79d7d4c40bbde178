// The patterns of `--only`, which select the services to mirror.
import { coversName } from '../../shared/model/access/name-pattern.ts';
import type { Selector } from '../../shared/schema/gen/rollcall/v1/Selector.ts';

/** A namespace and service name. A trailing `*` matches any suffix. */
export interface ServicePattern {
  readonly namespace: string;
  readonly service: string;
}

const MAX_SELECTOR_SERVICES = 64;

/** An empty list selects every service. */
export const isSelected = (
  only: readonly ServicePattern[],
  namespace: string,
  service: string,
): boolean =>
  only.length === 0 ||
  only.some((one) => coversName(one.namespace, namespace) && coversName(one.service, service));

/** The narrowest selector that covers the patterns. */
export function selectorFor(only: readonly ServicePattern[]): Selector {
  const [namespace = '*', ...others] = new Set(only.map((pattern) => pattern.namespace));
  const services = [...new Set(only.map((pattern) => pattern.service))];
  const isListable =
    services.length <= MAX_SELECTOR_SERVICES && services.every((name) => !name.endsWith('*'));
  return {
    namespace: others.length > 0 || namespace.endsWith('*') ? '*' : namespace,
    services: isListable ? services : [],
  };
}
