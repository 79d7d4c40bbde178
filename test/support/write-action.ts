// A planned client write and its effect on the values that the linearizability search tracks.
// Shared by simulated clients and client processes.
import type { Lifecycle } from '../../src/core/registry/index.ts';
import type { WriteEffect } from './checkers/history.ts';
import type { GenerationChoice } from './known-generations.ts';

interface WriteStyle {
  /**
   * Has a request id, is retried while its outcome is unknown, and is sent once more afterwards.
   */
  readonly retries: boolean;
}

export type WriteAction =
  | ({
      readonly kind: 'register';
      readonly ids: readonly string[];
      readonly service: string;
      readonly ttlMs: number;
      readonly generation: GenerationChoice;
    } & WriteStyle)
  | ({
      readonly kind: 'deregister';
      readonly id: string;
      readonly generation: GenerationChoice;
    } & WriteStyle)
  | ({
      readonly kind: 'setStatus';
      readonly id: string;
      readonly generation: GenerationChoice;
      /** One of the two is set. */
      readonly lifecycle: Lifecycle | undefined;
      readonly maintenance: boolean | undefined;
    } & WriteStyle);

/** Longer leases outlive a run. */
export const mayExpire = (ttlMs: number): boolean => ttlMs > 0 && ttlMs < 60_000;

export const idsOf = (action: WriteAction): readonly string[] =>
  action.kind === 'register' ? action.ids : [action.id];

/** `existed` comes from the response to a deregistration; undefined if there was none. */
export function effectOf(
  action: WriteAction,
  mark: string,
  existed: boolean | undefined,
): WriteEffect {
  switch (action.kind) {
    case 'register':
      return { kind: 'put', mark, lifecycle: 'serving', mayExpire: mayExpire(action.ttlMs) };
    case 'deregister':
      return { kind: 'remove', existed };
    case 'setStatus':
      return action.lifecycle === undefined
        ? { kind: 'maintenance', on: action.maintenance === true }
        : { kind: 'lifecycle', lifecycle: action.lifecycle };
  }
}
