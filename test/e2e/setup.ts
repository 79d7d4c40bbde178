// Runs before each scenario file. Ctrl-C ends a vitest worker without unwinding its test, and does
// not reach programs in other process groups, so the worker kills its descendants when it ends.
import { onProcessExit } from '../support/harness/environments/process-exit.ts';
import { childrenOf } from '../support/process-state.ts';
import { killTree } from '../support/spawned-program.ts';

onProcessExit(() => {
  for (const child of childrenOf(process.pid)) killTree(child);
});
