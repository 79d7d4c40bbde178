// What `run --single` logs after its program has ended against the plan.
import type { Failure } from '../../../client/index.ts';

interface Outcome {
  /** The program's exit code. */
  readonly code: number;
  /** The number of failures in quick succession. */
  readonly count: number;
  readonly once: boolean;
}

export function failureAdvice({ kind }: Failure, { code, count, once }: Outcome): string[] {
  const lines: string[] = [];
  if (kind === 'startup')
    lines.push(
      'warning: the program never became ready: if it starts slowly, raise --port-wait, and otherwise correct --check',
    );
  if (once) return lines;
  if (kind === 'ended' && code === 0)
    lines.push(
      'warning: --single repeats a program that exits, on this host or another: put a periodic job in a loop, or add --no-restart',
    );
  else if (count > 1 && kind !== 'maintenance')
    lines.push(
      `warning: crash loop: the program has failed ${count} times in a row on this host: fix it or roll it back; with --no-restart, this command exits instead`,
    );
  return lines;
}
