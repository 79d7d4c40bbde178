// Mutants of watches and watch resumption.
import { chaos, inArea, type Mutant, simulation, tests } from '../mutant.ts';

const watches = inArea('watches');
const resume = inArea('resume');

export const watchMutants: readonly Mutant[] = [
  watches(
    'a watcher just behind the ring buffer is not reset',
    simulation,
    'core/node/watches/watch-cursor.ts',
    'this.#position.from <= ring.evictedRevision',
    'this.#position.from < ring.evictedRevision',
  ),
  watches(
    'a merged message has too high a revision',
    simulation,
    'core/node/watches/watch-cursor.ts',
    'const header = { revision: merged.revision, reset: false, more: false };',
    'const header = { revision: ring.last, reset: false, more: false };',
  ),
  watches(
    'a state is sent without undoing later changes',
    simulation,
    'core/node/watches/watch-state.ts',
    'sent && hub.pin(sent.at, selector)',
    'sent && hub.pin(registry.revision, selector)',
  ),
  watches(
    'an HTTP event is truncated to three changes',
    chaos(['killLeader']),
    'api/http/watch-format.ts',
    'changes.join(',
    'changes.slice(0, 3).join(',
  ),
  resume(
    'a resumed watch skips the first revision it missed',
    [simulation, tests('unit/core/node/watches/watch-resume.test.ts'), chaos(['pauseLeader'])],
    'core/node/watches/watch-cursor.ts',
    "return { kind: 'behind', from: nextRevision(sent) };",
    "return { kind: 'behind', from: nextRevision(nextRevision(sent)) };",
  ),
  resume(
    'a token of a partial state is treated as complete',
    simulation,
    'core/node/watches/watch-cursor.ts',
    "if (resumeAt.more) return { kind: 'needsState' };",
    '',
  ),
  resume(
    'a node that lags the resume token sends its older state',
    simulation,
    'core/node/watches/watch-cursor.ts',
    "if (resumeAt.revision > ring.last) return { kind: 'waiting', until: resumeAt };",
    "if (resumeAt.revision > ring.last) return { kind: 'needsState' };",
  ),
  resume(
    'a node that lags a partial-state token sends its older state',
    simulation,
    'core/node/watches/watch-cursor.ts',
    'if (resumeAt.revision > ring.last)',
    'if (!resumeAt.more && resumeAt.revision > ring.last)',
  ),
  resume(
    'a resumed watch repeats the last revision it had',
    simulation,
    'core/node/watches/watch-cursor.ts',
    'return this.#after(resumeAt.revision);',
    "return { kind: 'behind', from: resumeAt.revision };",
  ),
];
