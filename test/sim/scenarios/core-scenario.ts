// Helper for defining scenarios that run on bare Raft cores.
import { InvariantError } from '../../../src/shared/lib/assert.ts';
import type { RaftConfig } from '../../../src/core/raft/index.ts';
import { Cores } from './cores.ts';
import type { Scenario } from './scenario.ts';

export function coreScenario(
  name: string,
  seenIn: string,
  play: (cores: Cores) => void,
  config: Partial<RaftConfig> = {},
): Scenario {
  return {
    name,
    seenIn,
    run: () => {
      const cores = new Cores(config);
      try {
        play(cores);
      } catch (error) {
        cores.violations.push(
          error instanceof InvariantError
            ? { guarantee: 'node', evidence: `stopped on a broken invariant: ${error.message}` }
            : { guarantee: 'scenario', evidence: String(error) },
        );
      }
      return Promise.resolve(cores.violations);
    },
  };
}
