// Decides which of two versions of a service is the older.
import type { RegistryClient } from '../../client/index.ts';
import type { Selector } from '../../shared/schema/gen/rollcall/v1/Selector.ts';
import { findInstance } from './output/definition-warnings.ts';

/** As in v2, 1.10.3, 2027-01-04 and 2.0.0-rc1, but not a commit hash. */
const NUMBERED = /^(\D*)(\d+(?:[._-]\d+)*)(?:[.+-]\D.*)?$/;

/** Negative if `one` is older, and 0 if the names do not tell. */
function compareNames(one: string, other: string): number {
  const [, prefix, number] = NUMBERED.exec(one) ?? [];
  const [, otherPrefix, otherNumber] = NUMBERED.exec(other) ?? [];
  if (number === undefined || otherNumber === undefined || prefix !== otherPrefix) return 0;
  return number.localeCompare(otherNumber, 'en', { numeric: true });
}

/** The numbers in the names come first, because an old version may have been started again. */
export async function isOlderVersion(
  client: RegistryClient,
  service: Selector,
  one: string,
  other: string,
): Promise<boolean> {
  const order = compareNames(one, other);
  if (order !== 0) return order < 0;
  const firstRegistrationMs = async (version: string): Promise<number> => {
    let firstMs = Number.POSITIVE_INFINITY;
    await findInstance(client, { ...service, version }, (instance) => {
      firstMs = Math.min(firstMs, Number(instance.registered_at_ms));
      return false;
    });
    return firstMs;
  };
  return (await firstRegistrationMs(one)) < (await firstRegistrationMs(other));
}
