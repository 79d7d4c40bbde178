// All mutants, by area. Most are real bugs of other implementations, or mistakes that the Raft
// paper warns about.
import type { Mutant } from './mutant.ts';
import { accessMutants } from './mutants/access-mutants.ts';
import { activeInstanceMutants } from './mutants/active-instance-mutants.ts';
import { addressMutants } from './mutants/address-mutants.ts';
import { checkMutants } from './mutants/check-mutants.ts';
import { containmentMutants } from './mutants/containment-mutants.ts';
import { corruptionMutants } from './mutants/corruption-mutants.ts';
import { crashMutants } from './mutants/crash-mutants.ts';
import { definitionMutants } from './mutants/definition-mutants.ts';
import { dnsMutants } from './mutants/dns-mutants.ts';
import { drainMutants } from './mutants/drain-mutants.ts';
import { electionMutants } from './mutants/election-mutants.ts';
import { journalMutants } from './mutants/journal-mutants.ts';
import { leaseMutants } from './mutants/lease-mutants.ts';
import { logMutants } from './mutants/log-mutants.ts';
import { memberMutants } from './mutants/member-mutants.ts';
import { protectionMutants } from './mutants/protection-mutants.ts';
import { readMutants } from './mutants/read-mutants.ts';
import { snapshotMutants } from './mutants/snapshot-mutants.ts';
import { stateMutants } from './mutants/state-mutants.ts';
import { tlsMutants } from './mutants/tls-mutants.ts';
import { watchMutants } from './mutants/watch-mutants.ts';

/** Each group is one shard of `.ci/extended`. */
export const groups: Readonly<Record<string, readonly Mutant[]>> = {
  raft: [...electionMutants, ...logMutants],
  storage: [...memberMutants, ...snapshotMutants, ...corruptionMutants],
  reads: [...readMutants, ...leaseMutants, ...checkMutants, ...crashMutants],
  state: [
    ...stateMutants,
    ...journalMutants,
    ...addressMutants,
    ...watchMutants,
    ...drainMutants,
    ...activeInstanceMutants,
  ],
  routing: [...definitionMutants, ...protectionMutants],
  api: [...dnsMutants, ...tlsMutants, ...accessMutants, ...containmentMutants],
};

export const mutants: readonly Mutant[] = Object.values(groups).flat();
