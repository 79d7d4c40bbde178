// Distinguishes an instance from a successor that has the same id or address.
import type { Instance, ServiceCaller } from '../../client/index.ts';

export const isSameProcess = (one: Instance, other: Instance | undefined): boolean =>
  one === other ||
  (one.id === other?.id &&
    one.generation === other.generation &&
    one.registeredAtMs === other.registeredAtMs &&
    one.host === other.host &&
    one.port === other.port);

export const isListed = (instance: Instance, picker: ServiceCaller['picker']): boolean =>
  isSameProcess(instance, picker.instanceWith(instance.id));
