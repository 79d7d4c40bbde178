// The values that any component of a node may depend on. None of them depends on a component.
import { InvariantError } from '../../../shared/lib/assert.ts';
import { LostWritesError } from '../../../shared/lib/errors.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { Slicer } from '../../../shared/scheduling/time-slicing.ts';
import { UnknownFormatError } from '../../../shared/lib/unknown-format.ts';
import type { Fatal } from '../../ports/ports.ts';
import type { NodeOptions } from '../../ports/registry-node.ts';
import { createRegistry, type Registry } from '../../registry/index.ts';
import { NodeCounters } from './counters.ts';
import { firstId } from './first-id.ts';
import { Lifecycle } from './lifecycle.ts';
import { quorumTimeoutMs } from './quorum-timeout.ts';

export interface Environment
  extends Pick<
    NodeOptions,
    'clock' | 'log' | 'self' | 'limits' | 'logStore' | 'stateStore' | 'transport'
  > {
  readonly options: NodeOptions;
  /** How long a request waits for a quorum, in milliseconds. */
  readonly quorumMs: number;
  /** The first id of peer requests. Differs after a restart, so that old responses do not match. */
  readonly firstId: number;
  readonly counters: NodeCounters;
  /** Runs long work for requests in time slices, so that it does not block the event loop. */
  readonly slicer: Slicer;
  readonly registry: Registry;
  readonly lifecycle: Lifecycle;
  /** Ends the node: nothing is sent, answered or written afterwards. */
  readonly fatal: Fatal;
  /** Ends the node because of an unexpected exception, with the exit code that fits it. */
  readonly crash: (error: unknown) => void;
}

/** `abort` stops the components after a fatal error. */
export function createEnvironment(options: NodeOptions, abort: () => void): Environment {
  const { clock, log, self, limits, logStore, stateStore, transport } = options;
  const { atOpen } = stateStore;
  const lifecycle = new Lifecycle();
  const fatal: Fatal = (code, reason, cause) => {
    if (lifecycle.ended) return;
    lifecycle.phase = 'ended';
    log.fatal({ event: 'fatal', exit_code: code, reason, err: cause });
    options.fatal(code, reason, cause);
    abort();
  };
  const crash = (error: unknown): void => {
    if (error instanceof UnknownFormatError)
      return fatal(EXIT.dataDirRefused, error.message, error);
    if (error instanceof LostWritesError) return fatal(EXIT.damagedData, error.message, error);
    const invariant = error instanceof InvariantError;
    fatal(
      EXIT.brokenInvariant,
      invariant ? `a broken invariant: ${error.message}` : 'an unexpected error',
      error,
    );
  };
  return {
    options,
    clock,
    log,
    self,
    limits,
    logStore,
    stateStore,
    transport,
    quorumMs: quorumTimeoutMs(options.electionMs),
    firstId: firstId(options.seed),
    counters: new NodeCounters(),
    slicer: new Slicer(clock),
    // An empty store has nothing to load and no hash to verify.
    registry: createRegistry(
      limits,
      atOpen.appliedIndex > 0 ? atOpen : undefined,
      options.replacesLostCluster,
    ),
    lifecycle,
    fatal,
    crash,
  };
}
