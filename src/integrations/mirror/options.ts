// The options of a mirror.
import type { RegistryClient } from '../../client/index.ts';
import type { TableOptions } from './record-table.ts';
import type { MirrorSource } from './source.ts';

export interface MirrorOptions extends TableOptions {
  /** The client of the local cluster. */
  readonly client: RegistryClient;
  readonly source: MirrorSource;
  /** Holds back a mass removal; see RemovalGuard. Default: false. */
  readonly guardsRemovals?: boolean;
  /** For how long, unless the records are permanent. Default: REMOVAL_HOLD_MS. */
  readonly removalHoldMs?: number;
  /** Identifies this process among all mirror processes, in printable ASCII. */
  readonly process: string;
  readonly requestId: () => string;
  /** `event` is machine-readable. */
  readonly log: (level: 'info' | 'warn', event: string, text: string) => void;
}
