// What every benchmark returns: named figures, each with its unit and which direction is better.
import type { Peer, Target } from '../targets/target.ts';

export interface Figure {
  readonly name: string;
  readonly value: number;
  readonly unit: string;
  readonly better: 'higher' | 'lower';
}

/** One measured round. `void` gives the reason if its figures are invalid. */
export interface Round {
  readonly figures: readonly Figure[];
  readonly void: string | undefined;
}

/** Applies to each figure whose name matches. */
export type Bound = { readonly figures: RegExp } & (
  | /** No round may exceed this value. */ { readonly max: number }
  /** The mean may be this many times worse than with `--against`, and by `slack` more. */
  | { readonly factor: number; readonly slack?: number }
);

export interface WorkloadOptions {
  readonly seconds: number;
  readonly inFlight: number;
  /** Makes ids unique across rounds. */
  readonly round: number;
}

export interface Workload {
  readonly name: string;
  readonly summary: string;
  /** Values of `inFlight` to run; one round each. */
  readonly inFlight: readonly number[];
  /** Number of nodes. Default: 3. */
  readonly nodes?: number;
  /** Server flags beyond the defaults. */
  readonly flags?: readonly string[];
  /** Flags for the Node.js runtime. */
  readonly nodeFlags?: readonly string[];
  /** The peer systems that support this workload. Default: etcd. */
  readonly peers?: readonly Peer[];
  /** The peer that runs unless `--peer` or `--against` is given. */
  readonly defaultPeer?: Peer;
  /** Further systems, which run unless `--against` is given. */
  readonly ownPeers?: readonly (() => Promise<Target>)[];
  /** Unless `--rounds` is given. Default: 3. */
  readonly rounds?: number;
  /** The workload supports TLS, because it uses only gRPC. */
  readonly secure?: true;
  /** The workload needs access control enabled. */
  readonly tokens?: true;
  /** The workload needs warmed-up servers. */
  readonly warm?: true;
  /** Each round needs new clusters, as with `--cold`. */
  readonly cold?: true;
  /** The run fails if it exceeds one of these. */
  readonly bounds?: readonly Bound[];
  run(target: Target, options: WorkloadOptions): Promise<Round>;
}

export const figure = (
  name: string,
  value: number,
  unit: string,
  better: Figure['better'],
): Figure => ({ name, value, unit, better });

/** Two runs of one build can differ by a quarter, so only a clear regression fails. */
export const noRegression = (figures: RegExp): Bound => ({ figures, factor: 1.4 });

/** Utilization of the generator's thread, 0 to 1. */
export const generatorLoadName = 'generator load';
/** Above this utilization, the report warns that the generator may be the bottleneck. */
export const generatorLimit = 0.9;
