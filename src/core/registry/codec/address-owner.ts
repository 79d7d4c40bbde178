// Recognizes the records of `rollcall agent --docker` whose address the engine has assigned.
import { LIVENESS_CHECK } from '../../../shared/model/condition.ts';
import type { InstanceRecord } from '../types.ts';
import { decodeOrigin } from './instance-codec.ts';

/** The short id of the container that has the instance's address; undefined for other instances. */
export function addressOwnerOf({ health, encoded }: InstanceRecord): string | undefined {
  if (health?.checks.some(({ name }) => name === LIVENESS_CHECK) !== true) return undefined;
  return /"addressOwner":"([0-9a-f]{12})"/.exec(decodeOrigin(encoded)?.details ?? '')?.[1];
}
