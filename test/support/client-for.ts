// The SDK's low-level client on the system's clock.
import { RegistryClient } from '../../src/client/core/registry-client.ts';
import { systemRuntime } from '../../src/programs/server/system-clock.ts';
import { closing } from './disposable.ts';

type Options = Partial<ConstructorParameters<typeof RegistryClient>[0]>;

export const clientFor = (endpoints: readonly string[], options: Options = {}) =>
  closing(new RegistryClient({ endpoints, runtime: systemRuntime, ...options }));
