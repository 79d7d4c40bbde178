// Recognizes the records of `rollcall agent --docker` whose address the engine has assigned.
import {
  ADDRESS_OWNER_KEY,
  parseAddressOwner,
} from '../../../shared/model/health/address-owner.ts';
import { LIVENESS_CHECK } from '../../../shared/model/health/condition.ts';
import type { InstanceRecord } from './types.ts';
import { metadataValueOf } from './body-scan.ts';

/** The short id of the container that has the instance's address; undefined for other instances. */
export function addressOwnerOf(record: InstanceRecord): string | undefined {
  if (record.health?.checks.some(({ name }) => name === LIVENESS_CHECK) !== true) return undefined;
  return parseAddressOwner(metadataValueOf(record, ADDRESS_OWNER_KEY));
}
