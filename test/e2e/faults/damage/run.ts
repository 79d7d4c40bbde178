// npm run suite -- damage [--quick]: damages every file of a node in every way, one at a time, in a
// cluster that keeps serving, and checks each outcome against the guarantees.
import { usageOrExit } from '../../../support/usage.ts';
import { type Outcome, runCell } from './cell.ts';
import type { Cell } from './cells.ts';
import { DamageFixture, type LogKind, logKinds } from './fixture.ts';
import { type DamageOptions, parseOptions } from './options.ts';
import { lineOf, markdown, verdictOf } from './report.ts';

const exitCodes = { promised: 0, wrong: 1, nothing: 3, failed: 4, interrupted: 130 } as const;

interface Run {
  readonly seed: number;
  readonly timeoutMs: number;
  readonly report: (outcome: Outcome) => void;
  /** Once aborted, no further cell starts. */
  readonly signal: AbortSignal;
}

/** Runs the cells of one log kind in sequence. A cluster that does not recover is replaced. */
async function runCells(logs: LogKind, cells: readonly Cell[], run: Run): Promise<void> {
  let env: DamageFixture | undefined;
  try {
    for (const cell of cells) {
      if (run.signal.aborted) return;
      env ??= await DamageFixture.start(logs, run.timeoutMs);
      const began = performance.now();
      try {
        run.report(await runCell(env, cell, run.seed));
      } catch (error) {
        if (run.signal.aborted) return;
        const reason = error instanceof Error ? error.message : String(error);
        const wrong = [reason, ...env.model.violations()];
        const ms = performance.now() - began;
        run.report({ cell, ending: undefined, story: 'the cell did not finish', wrong, ms });
        await env.close();
        env = undefined;
      }
    }
  } finally {
    await env?.close();
  }
}

/** Always stops all clusters before it returns. */
async function runAll(cells: readonly Cell[], run: Run): Promise<void> {
  const ended = await Promise.allSettled(
    logKinds.map((logs) => {
      const own = cells.filter((cell) => cell.logs === logs);
      return runCells(logs, own, run);
    }),
  );
  for (const end of ended) if (end.status === 'rejected') throw end.reason;
}

const minutes = (ms: number): string => `${(ms / 60_000).toFixed(1)} min`;

async function main(
  { cells, seed, timeoutMs, json }: DamageOptions,
  signal: AbortSignal,
): Promise<keyof typeof exitCodes> {
  const print = (text: string): void => {
    if (!json) process.stdout.write(`${text}\n`);
  };
  const began = performance.now();
  const outcomes: Outcome[] = [];
  const report = (outcome: Outcome): void => {
    outcomes.push(outcome);
    const remainingMs =
      ((performance.now() - began) / outcomes.length) * (cells.length - outcomes.length);
    print(
      `[${outcomes.length}/${cells.length}, ${minutes(remainingMs)} left] ${lineOf(outcome, seed)}`,
    );
  };
  print(`${cells.length} cells, seed ${seed}`);
  await runAll(cells, { seed, timeoutMs, report, signal });
  const wrong = outcomes.filter((outcome) => outcome.wrong.length > 0);
  const skipped = outcomes.filter(
    ({ ending, wrong: own }) => ending === undefined && own.length === 0,
  );
  const summary =
    `${outcomes.length} cells, seed ${seed}: ${outcomes.length - wrong.length - skipped.length} passed, ` +
    `${skipped.length} not applicable, ${wrong.length} failed.`;
  print(`\n${markdown(outcomes)}\n`);
  for (const outcome of wrong) print(lineOf(outcome, seed));
  print(`${summary} In ${minutes(performance.now() - began)}`);
  if (json) process.stdout.write(`${JSON.stringify({ seed, outcomes })}\n`);
  return verdictOf(outcomes, cells.length);
}

const options = usageOrExit(parseOptions);
// The first signal starts no further cells, and the next one ends the process.
const interruption = new AbortController();
for (const signal of ['SIGINT', 'SIGTERM'] as const)
  process.once(signal, () => interruption.abort());
try {
  process.exitCode = exitCodes[await main(options, interruption.signal)];
} catch (error) {
  console.error(error);
  process.exitCode = exitCodes.failed;
}
