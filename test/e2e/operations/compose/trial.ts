// The context shared by the compose scenarios: cluster, progress output and measurements.
import type { ComposeCluster } from './compose-cluster.ts';

/** Runs commands and resolves with their output. */
export type Shell = (commands: string) => Promise<string>;

export interface Trial {
  readonly cluster: ComposeCluster;
  readonly print: (line: string) => void;
  /** Measurements by name, which includes the unit. Saved to the file MEASUREMENTS. */
  readonly metrics: Map<string, number>;
  readonly seed: number;
}
