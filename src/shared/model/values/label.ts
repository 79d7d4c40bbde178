// Validates service, namespace and node names as DNS labels, and suggests corrections.
import { hasToken } from '../access/token-text.ts';

/** The namespace used when none is given. */
export const DEFAULT_NAMESPACE = 'default';
/** RFC 1035, section 2.3.4. */
export const MAX_LABEL_BYTES = 63;
export const LABEL = /^[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?$/;

/**
 * Suggests a valid label, such as look-shop for LookShop or look_shop. Returns undefined if there
 * is no obvious one, as for an address.
 */
export function suggestLabel(text: string): string | undefined {
  if (!/[a-z]/i.test(text) || text.includes(':') || hasToken(text)) return undefined;
  const label = text
    .replaceAll(/([a-z0-9])([A-Z])|([A-Z])([A-Z][a-z])/g, '$1$3-$2$4')
    .toLowerCase()
    .replaceAll(/[_\s.-]+/g, '-')
    .replaceAll(/^-|-$/g, '');
  return LABEL.test(label) ? label : undefined;
}
