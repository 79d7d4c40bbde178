// Parses the NAMESPACE/SERVICE patterns of a repeatable flag.
import { InvalidArgumentError } from 'commander';
import type { ServicePattern } from '../../../integrations/mirror/service-pattern.ts';
import { DEFAULT_NAMESPACE, LABEL } from '../../../shared/model/values/label.ts';
import { normalizeNames } from './client-options.ts';

/** A DNS label, or the start of one followed by an asterisk. */
const PATTERN = /^(?:[a-z0-9][a-z0-9-]{0,61})?\*$/;

export function patternsArg(
  text: string,
  previous: readonly ServicePattern[] = [],
): readonly ServicePattern[] {
  const patterns = normalizeNames(text).map((one): ServicePattern => {
    const parts = one.split('/');
    if (parts.length > 2 || !parts.every((part) => LABEL.test(part) || PATTERN.test(part))) {
      throw new InvalidArgumentError('Use lower-case names, as in payment, shop/cart or shop/*.');
    }
    const [service = '', namespace = one === '*' ? '*' : DEFAULT_NAMESPACE] = parts.toReversed();
    return { namespace, service };
  });
  return [...previous, ...patterns];
}
