// Distinguishes an instance from a successor that has the same id or address.
import type { Instance } from '../../client/index.ts';

export const identityOf = ({ id, generation, registeredAtMs, host, port }: Instance): string =>
  `${id} ${generation} ${registeredAtMs} ${host} ${port}`;

/** Every connection looks itself up after each change, so a list is indexed once. */
const indexes = new WeakMap<readonly Instance[], ReadonlySet<string>>();

export function isListed(identity: string, instances: readonly Instance[]): boolean {
  const index = indexes.getOrInsertComputed(instances, () => new Set(instances.map(identityOf)));
  return index.has(identity);
}
