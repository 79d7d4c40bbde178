// Proposes the follow-up entries that finish the work on service definitions, last resorts or
// stored nodes, one at a time, so that other writes go between them.
import { MIN_LEVEL } from '../../../shared/model/levels/command-levels.ts';
import { singleStep, type Steps } from '../../../shared/scheduling/time-slicing.ts';
import type { CommandBody } from '../../registry/index.ts';
import type { Component } from '../runtime/component.ts';
import type { Environment } from '../runtime/environment.ts';
import type { RaftHandle } from '../runtime/raft-handle.ts';
import type { RegistryTime } from '../runtime/registry-time.ts';
import type { Proposals } from './proposals.ts';

interface Context extends Pick<Environment, 'registry' | 'limits' | 'slicer'> {
  readonly registryTime: RegistryTime;
  readonly core: RaftHandle;
  readonly proposals: Proposals;
}

interface Work {
  isPending(): boolean;
  /** Returns undefined if it has found nothing to propose. */
  prepare(): Steps<CommandBody | undefined>;
}

export function definitionWork({ limits, registry, registryTime }: Context): Work {
  const memberLimit = (): number => limits.maxDefinitionMembers ?? registry.definitions.limit;
  return {
    isPending: () => registry.definitions.needsFollowUp(memberLimit(), registryTime.now()),
    prepare: () => registry.definitions.prepareFollowUp(memberLimit()),
  };
}

export const storedNodeWork = ({ registry }: Context): Work => ({
  isPending: () => registry.agents.needsFollowUp(),
  prepare: () => singleStep(() => registry.agents.nextFollowUp()),
});

/** Records that this cluster replaces a lost one. */
export const restoreWork = ({ registry }: Context): Work => ({
  isPending: () => registry.protection.awaitsRestore,
  prepare: () => singleStep(() => ({ kind: 'startProtection', turnsOn: false, origin: 'empty' })),
});

export class FollowUps implements Component {
  readonly #node: Context;
  readonly #work: Work;
  /** Identifies the entry that is being prepared or proposed. */
  #active: object | undefined;

  constructor(node: Context, work: Work) {
    this.#node = node;
    this.#work = work;
  }

  get busy(): boolean {
    const { core, registry } = this.#node;
    return core.isReadyLeader && registry.level >= MIN_LEVEL && this.#work.isPending();
  }

  tick(): void {
    if (this.#active !== undefined || !this.busy) return;
    const { core, proposals, slicer } = this.#node;
    const steps = this.#work.prepare();
    this.#active = steps;
    slicer.schedule((shouldYield) => {
      if (this.#active !== steps) return false;
      let step = steps.next();
      while (step.done !== true && !shouldYield()) step = steps.next();
      if (step.done !== true) return true;
      const end = (): void => {
        if (this.#active === steps) this.#active = undefined;
      };
      if (step.value === undefined) end();
      else proposals.propose(step.value, end);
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
