// Proposes the follow-up entries that finish the work on service definitions, one at a time, so
// that other writes go between them.
import type { Component } from '../runtime/component.ts';
import type { Environment } from '../runtime/environment.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';
import type { Proposals } from './proposals.ts';

interface Context extends Pick<Environment, 'registry' | 'limits' | 'slicer'> {
  readonly core: RaftHandle;
  readonly proposals: Proposals;
}

export class DefinitionFollowUps implements Component {
  readonly #node: Context;
  /** Identifies the entry that is being prepared or proposed. */
  #active: object | undefined;

  constructor(node: Context) {
    this.#node = node;
  }

  get #memberLimit(): number {
    const { limits, registry } = this.#node;
    return limits.maxDefinitionMembers ?? registry.definitions.limit;
  }

  get busy(): boolean {
    const { core, registry } = this.#node;
    return core.isReadyLeader && registry.definitions.needsFollowUp(this.#memberLimit);
  }

  tick(): void {
    if (this.#active !== undefined || !this.busy) return;
    const { core, proposals, registry, slicer } = this.#node;
    const steps = registry.definitions.prepareFollowUp(this.#memberLimit);
    this.#active = steps;
    slicer.schedule((shouldYield) => {
      if (this.#active !== steps) return false;
      let step = steps.next();
      while (step.done !== true && !shouldYield()) step = steps.next();
      if (step.done !== true) return true;
      proposals.propose(step.value, () => {
        if (this.#active === steps) this.#active = undefined;
      });
      core.wake();
      return false;
    });
  }

  /** An earlier proposal may never get an outcome. */
  onStepDown(): void {
    this.#active = undefined;
  }

  stop(): void {
    this.#active = undefined;
  }
}
