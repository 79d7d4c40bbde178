// Describes the problems of a service with one active instance, for nodes and the CLI.
import { printable } from '../../text/printable.ts';
import { durationText } from '../../text/time-text.ts';

export const CRASH_LOOP_WINDOW_MS = 600_000;

/** A rollcall.v1.ElectionProblem. */
export interface ElectionProblem {
  readonly namespace: string;
  readonly name: string;
  readonly kind: 'crash_loop' | 'outsider';
  readonly count: number;
  readonly sentence: string;
}

type Service = Pick<ElectionProblem, 'namespace' | 'name'>;

const qualified = ({ namespace, name }: Service): string =>
  namespace === 'default' ? name : `${namespace}/${name}`;

export function crashLoopProblem(service: Service, count: number, cause: string): ElectionProblem {
  const { namespace, name } = service;
  const flags = `--service ${name}${namespace === 'default' ? '' : ` --namespace ${namespace}`}`;
  const sentence = printable(
    `${qualified(service)} is in a crash loop: its active instance failed ${count} times in the last ${durationText(CRASH_LOOP_WINDOW_MS)} (last cause: ${cause}). Read the program's log, and fix it or roll it back: rollcall history ${flags} shows the hosts`,
  );
  return { namespace, name, kind: 'crash_loop', count, sentence };
}

/** `instanceId` is one of the `count` outsiders. */
export function outsiderProblem(
  service: Service,
  count: number,
  instanceId: string,
): ElectionProblem {
  const { namespace, name } = service;
  const [subject, object] =
    count === 1
      ? [`${instanceId} also gets`, 'it']
      : [`${instanceId} and ${count - 1} more also get`, 'them'];
  const sentence = printable(
    `${qualified(service)} has an active instance, but ${subject} traffic, outside the election: stop ${object}, or start ${object} with rollcall run --single`,
  );
  return { namespace, name, kind: 'outsider', count, sentence };
}
