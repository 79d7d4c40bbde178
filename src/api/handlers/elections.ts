// Finds the problems of services with one active instance: crash loops, and outsiders. They belong
// to the service's team, so they are not among a node's `problems`.
import type { RegistryNode } from '../../core/ports/registry-node.ts';
import {
  canSee,
  isElectionLease,
  isOutsiderRecord,
  selectAll,
  type View,
} from '../../core/registry/index.ts';
import type { Steps } from '../../shared/scheduling/time-slicing.ts';
import { activeId } from '../../shared/model/election/election.ts';
import {
  crashLoopProblem,
  type ElectionProblem,
  outsiderProblem,
} from '../../shared/model/election/election-problems.ts';
import { MAX_LISTED } from './outages.ts';

type Node = Pick<RegistryNode, 'registry' | 'crashLoops'>;

/** The healthy instances of a service that are examined. */
const SAMPLE = { count: 100, bytes: Number.POSITIVE_INFINITY };

function crashLoopOf(node: Node, namespace: string, name: string): ElectionProblem | undefined {
  const loop = node.crashLoops.get(namespace, name);
  return loop && crashLoopProblem({ namespace, name }, loop.failures, loop.cause);
}

function outsidersOf(node: Node, namespace: string, name: string): ElectionProblem | undefined {
  const lease = node.registry.get(namespace, activeId(name));
  if (lease === undefined || !isElectionLease(lease)) return undefined;
  const selector = { ...selectAll(namespace), services: [name], statuses: ['healthy' as const] };
  const all = node.registry.list(selector, undefined, SAMPLE).records.filter(isOutsiderRecord);
  return all[0] && outsiderProblem({ namespace, name }, all.length, all[0].instanceId);
}

export const electionProblemsOf = (
  node: Node,
  view: View | undefined,
  namespace: string,
  name: string,
): readonly ElectionProblem[] =>
  canSee(view, namespace, name)
    ? [crashLoopOf, outsidersOf].flatMap((find) => find(node, namespace, name) ?? [])
    : [];

/** The catalogue may change between steps, so the result is not of a single revision. */
export function* findElectionProblems(
  node: Node,
  view: View | undefined,
): Steps<{
  readonly electionProblems: readonly ElectionProblem[];
  readonly moreElectionProblems: number;
}> {
  const electionProblems: ElectionProblem[] = [];
  let moreElectionProblems = 0;
  for (const [services, find] of [
    [node.crashLoops.candidates(), crashLoopOf],
    [node.registry.electionLeases(), outsidersOf],
  ] as const) {
    for (const { namespace, serviceName } of services) {
      const problem = canSee(view, namespace, serviceName) && find(node, namespace, serviceName);
      yield problem ? problem.count : 1;
      if (!problem) continue;
      if (electionProblems.length < MAX_LISTED) electionProblems.push(problem);
      else moreElectionProblems++;
    }
  }
  return { electionProblems, moreElectionProblems };
}
