// Runs CLI command lines, standalone or against a scripted registry.
import { runProgram } from '../../src/programs/cli/program.ts';
import { FakeContext } from './cli-context.ts';
import { type Reply, type RecordedCall, ScriptedRegistry } from './scripted-registry.ts';

/** A string is split on spaces only; an array is taken as is. */
type Line = string | readonly string[];

export async function run(line: Line, context = new FakeContext()) {
  const args = typeof line === 'string' ? line.split(' ').filter((word) => word !== '') : line;
  const exitCode = await runProgram(args, context, '1.2.3');
  return { exitCode, out: context.out.join('\n'), err: context.err.join('\n') };
}

export async function runScripted(
  line: Line,
  respond: (call: RecordedCall) => Reply,
  context = new FakeContext(),
  moreEndpoints = '',
) {
  await using registry = await ScriptedRegistry.start(respond);
  context.environment['ROLLCALL_ENDPOINTS'] = registry.endpoint + moreEndpoints;
  return { ...(await run(line, context)), requests: registry.calls };
}
