// One run of a command check in a container. `docker exec` exits with 1 both for the command's warning
// and for its own errors, such as a stopped container. As in Consul, its own errors are critical.
import type { CheckOutcome } from '../../agent/check-runner.ts';

/** The errors of one request, after which the daemon may still report a running container. */
const REQUEST_ERROR =
  /^(?:Error response from daemon:|error during connect:|unable to upgrade to )/m;
const NOT_RUNNING = /"Running":false|"(?:Paused|Restarting)":true/;

/** `command` is the whole `docker exec` command. Never rejects, provided that `run` does not. */
export async function runContainerCheck(
  container: string,
  command: readonly string[],
  run: (command: readonly string[]) => Promise<CheckOutcome>,
): Promise<CheckOutcome> {
  const outcome = await run(command);
  if (outcome.result !== 'warning') return outcome;
  if (REQUEST_ERROR.test(outcome.output)) return { ...outcome, result: 'failed' };
  // The wording of Docker's other errors differs between its versions.
  const state = await run(['docker', 'container', 'inspect', '-f', '{{json .State}}', container]);
  if (state.result !== 'passed') return { ...state, result: 'failed' };
  if (!NOT_RUNNING.test(state.output)) return outcome;
  return { result: 'failed', output: `container ${container} is not running` };
}
