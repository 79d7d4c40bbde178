// A file to which the programs of an election append "TOKEN NAME PID MICROSECONDS" while they work.
import { readFileSync, writeFileSync } from 'node:fs';
import { defined } from '../../src/shared/lib/assert.ts';
import { pollUntil } from './poll.ts';

/** It starts within milliseconds, and has no child process. The read is a sleep. */
const WRITER = `exec 3<> <(:)
while :; do
  echo "\${ROLLCALL_FENCING_TOKEN:-0} $1 $$ \${EPOCHREALTIME/[.,]/}" >>"$0"
  read -r -t "$2" -u 3
done`;

/** One run of a program. */
export interface Interval {
  readonly token: number;
  readonly name: string;
  readonly pid: number;
  readonly firstMs: number;
  lastMs: number;
  /** It has written after a later program. */
  isLate: boolean;
}

export class WorkLog {
  readonly path: string;
  readonly #intervals: Interval[] = [];
  #offset = 0;

  constructor(path: string) {
    this.path = path;
    writeFileSync(path, '');
  }

  /** The command of a program that only writes to this file. */
  writer(name: string, everyMs = 10): readonly string[] {
    return ['bash', '-c', WRITER, this.path, name, String(everyMs / 1000)];
  }

  /** In the order of their first lines. Also updates the intervals that were returned earlier. */
  read(): readonly Interval[] {
    const all = this.#intervals;
    const lines = readFileSync(this.path).toString('latin1', this.#offset).split('\n');
    for (const line of lines.slice(0, -1)) {
      this.#offset += line.length + 1;
      const fields = line.split(' ');
      const [token = 0, , pid = 0, micros = 0] = fields.map(Number);
      const lastMs = micros / 1000;
      const known = all.findLast((one) => one.pid === pid && one.token === token);
      if (known) Object.assign(known, { lastMs, isLate: known !== all.at(-1) });
      else all.push({ token, name: fields[1] ?? '', pid, firstMs: lastMs, lastMs, isLate: false });
    }
    return all;
  }

  /** Waits for the program that follows `previous`, or for the first one. */
  async next(previous?: Interval): Promise<Interval> {
    const at = previous === undefined ? 0 : this.#intervals.indexOf(previous) + 1;
    const what = `program ${at + 1} of ${this.path}`;
    await pollUntil(() => this.read().length > at, { what, timeoutMs: 120_000, everyMs: 100 });
    return defined(this.#intervals[at], what);
  }

  /** The programs whose token did not increase, or that were late without having been `frozen`. */
  violations(frozen: readonly Interval[] = []): readonly Interval[] {
    return this.read().filter(
      (one, at, all) =>
        one.token <= (all[at - 1]?.token ?? 0) || (one.isLate && !frozen.includes(one)),
    );
  }
}

/** Negative if they overlap. */
export const gapMs = (earlier: Interval, later: Interval): number =>
  Math.round(10 * (later.firstMs - earlier.lastMs)) / 10;
