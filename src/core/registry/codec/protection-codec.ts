// Stores the cluster's protection settings under `p/cluster/settings`, and each service's last
// resort under `l/<namespace>/<service>`.
import { flag, maybe, struct, uint, versioned } from '../../../shared/msgpack/codec.ts';

export const SETTINGS_KEY = 'p/cluster/settings';

export const lastResortKey = (namespace: string, name: string): string => `l/${namespace}/${name}`;

export interface ProtectionSettings {
  /** For services whose definition does not say. Undefined until an operator sets it. */
  readonly isOn: boolean | undefined;
  readonly lastResortMs: number;
  /** Set while a cluster that has lost data waits for instances to register again. */
  readonly restore: RestorePeriod | undefined;
}

interface RestorePeriod {
  /** Registry time. */
  readonly sinceMs: number;
  /** The cluster has replaced a lost one without a backup. */
  readonly isEmpty: boolean;
}

export const { store: storeSettings, load: loadSettings } = versioned<ProtectionSettings>(
  'protection settings',
  {
    isOn: maybe(flag),
    lastResortMs: uint,
    restore: maybe(struct('restore period', { sinceMs: uint, isEmpty: flag })),
  },
);

/** Times are registry time. */
export interface StoredLastResort {
  /** When the service lost its last healthy member. */
  readonly sinceMs: number;
  /** The time limit or, once it has ended, the time of the end. */
  readonly untilMs: number;
  /** Set once a member has recovered: the others stay in use until then. */
  readonly recoveryEndMs: number | undefined;
  /**
   * Set once it has ended. The record stays until then, so that the same failures cannot start
   * another last resort.
   */
  readonly forgetAtMs: number | undefined;
  /** The longest time for which one of its members is a candidate. */
  readonly windowMs: number;
}

export const { store: storeLastResort, load: loadLastResort } = versioned<StoredLastResort>(
  'last resort',
  {
    sinceMs: uint,
    untilMs: uint,
    recoveryEndMs: maybe(uint),
    forgetAtMs: maybe(uint),
    windowMs: uint,
  },
);
