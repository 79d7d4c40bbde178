// The records of a chaos run, from which the verdict and the report are made. They are stored in
// one directory, so that both can be regenerated later.
import type { AccessHistory } from '../../checkers/access-checker.ts';
import type { FinalList, Violation } from '../../checkers/history.ts';
import type { FaultKind } from '../faults/consequences.ts';
import type { Interval } from './times.ts';

/** One injected fault. Times are as in clients/event.ts. */
export interface FaultRecord {
  readonly kind: FaultKind;
  readonly what: string;
  readonly nodes: readonly string[];
  readonly atMs: number;
  readonly healedAtMs: number;
  readonly gap: 'kill' | 'pause' | 'partition' | 'powerCutAll' | undefined;
  /** The observed effect. If undefined, the run is inconclusive. */
  readonly effect: string | undefined;
}

/** One status sample of a node. `status` is absent if the node did not respond. */
export interface NodeObservation {
  readonly atMs: number;
  readonly node: string;
  readonly term?: number;
  readonly role?: string;
  readonly leader?: string;
  readonly appliedIndex?: number;
  readonly revision?: number;
  /** The problems in the node's status, if any. */
  readonly problems?: readonly string[];
  /** The process's CPU wait time since the previous poll; absent if the host does not report it. */
  readonly waitedMs?: number;
}

/** A violation that the harness observed directly. */
export interface RunViolation extends Violation {
  /** For a timeout, the interval that the harness waited. */
  readonly waited?: Interval;
}

export interface RunRecord {
  readonly seed: number;
  readonly nodes: number;
  readonly kinds: readonly FaultKind[];
  /** Faults that this host does not allow, with the reason. */
  readonly skipped: readonly { readonly kind: FaultKind; readonly reason: string }[];
  readonly beganAtMs: number;
  /** From this time on, all faults were healed and all nodes ran. */
  readonly healedAtMs: number;
  readonly endedAtMs: number;
  /** The interval with a single healthy leader. */
  readonly stable: { readonly fromMs: number; readonly toMs: number } | undefined;
  readonly faults: readonly FaultRecord[];
  readonly samples: readonly NodeObservation[];
  /** Violations that no fault justifies, such as a node that crashed or never recovered. */
  readonly broken: readonly RunViolation[];
  /** Linearizable lists read from every node at the end. */
  readonly finals: readonly (Omit<FinalList, 'instances'> & {
    readonly instances: readonly (readonly [string, string])[];
  })[];
  /** Whether services failed entirely, and the run ended with a restore. */
  readonly hasIncidents?: boolean;
  /** The revisions that changed a grant or the default protection, and no instance. */
  readonly grants?: readonly number[];
  /** One client's permission changes and the responses that it received. */
  readonly access?: AccessHistory;
  /** Node -> state hash at one applied index, at the end (G12). */
  readonly hashes: Readonly<Record<string, string>>;
  /** The command line that replays the run. */
  readonly replay: string;
}

/** The file names in a run's directory. */
export const runFile = 'run.json';
/** One file for each client process. */
export const historySuffix = '.history.jsonl';
export const reportFile = 'report.html';
