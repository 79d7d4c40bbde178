// Numeric lifecycle values, shared by rollcall.v1.Instance.Lifecycle, commands and stored records.
import { enumeration } from '../../../shared/msgpack/codec.ts';
import type { Lifecycle } from './types.ts';

export const LIFECYCLE_NUMBER = {
  serving: 1,
  starting: 2,
  draining: 3,
} as const satisfies Record<Lifecycle, number>;

export const lifecycleField = enumeration<Lifecycle>(LIFECYCLE_NUMBER);

/** Throws MalformedArrayError for an unknown value. */
export const lifecycleFromNumber = (value: unknown): Lifecycle =>
  lifecycleField.decode(value, 'lifecycle');
