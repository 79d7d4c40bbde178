// Reserved shares (docs/design/overload.md): no namespace takes more of a cluster-wide limit than
// stays free.
import { SHARES_LEVEL } from '../../../shared/model/levels/replay-levels.ts';
import type { RegistryLimits } from './command.ts';

export const reservesShares = (
  { level }: { readonly level: number },
  limits: RegistryLimits,
): boolean => limits.reserveShares === true && level >= SHARES_LEVEL;
