// Runs the curl commands of http.md and health-checks.md verbatim against a real server.
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { commandsOf, runCommands } from '../support/harness/runbook.ts';
import { freePorts } from '../support/free-ports.ts';
import { ProcessCluster } from '../support/process-cluster.ts';
import { requireProgram } from '../support/required-program.ts';

let cluster: ProcessCluster | undefined;
let [httpPort = 0, service = 0]: readonly number[] = [];
beforeAll(async () => {
  [httpPort = 0, service = 0] = await freePorts(2);
  cluster = await ProcessCluster.start({
    nodes: 1,
    flags: [`--listen-http=127.0.0.1:${httpPort}`],
  });
});
afterAll(() => cluster?.stop());

/** HTTP errors fail the test. Streams never end, so only their first event is read. */
const CURL = `curl() {
  case "$1" in
    -N) command curl -sS "$@" | sed '/^data:/q' ;;
    *) command curl -sS --fail-with-body "$@" ;;
  esac
}
`;

const runInOneShell = (commands: readonly string[]): Promise<string> =>
  runCommands(
    commands
      .join('\n')
      .replaceAll('127.0.0.1:7402', `127.0.0.1:${httpPort}`)
      .replaceAll('8080', String(service)),
    [],
    { functions: CURL, timeoutMs: 60_000 },
  );

const run = (runbook: string, part: string): Promise<string> =>
  runInOneShell([commandsOf(runbook, part)]);

describe('the manual’s commands for curl', () => {
  beforeEach((context) => requireProgram(context, 'curl'));

  test('docs/reference/http.md: put, get and delete a definition', async () => {
    expect((await run('http', 'definitions')).match(/"percent":10/g)).toHaveLength(2);
  });

  test('docs/reference/http.md: register, send heartbeats, look up, watch and deregister', async () => {
    expect(await run('http', 'register')).toContain('"heartbeat_interval_ms":10000');
    expect(await run('http', 'heartbeat')).toContain('"failures":[]');
    expect((await run('http', 'list')).match(/"instance_id":"payment-1"/g)).toHaveLength(2);
    expect(await run('http', 'watch')).toMatch(/^event: reset\nid: .+\ndata: .*"payment-1"/m);
    expect(await run('http', 'deregister')).toContain('"existed":true');
  });

  test('health-checks.md: a stopped service leaves the rotation with a reason', async () => {
    const url = `http://127.0.0.1:${httpPort}/v1/instances/payment-7`;
    const untilOutput = (output: string): string =>
      `until command curl -sS ${url} | grep -q '"output":"${output}"'; do :; done`;
    const result = await runInOneShell([
      commandsOf('quickstart', 'start a service'),
      untilOutput('200'),
      // Wait for the state that a user would see a few seconds later.
      commandsOf('quickstart', 'kill').replace('\n', `\n${untilOutput('connection refused')}\n`),
    ]);
    expect(result).toMatch(
      /"status":"unhealthy".*"status":"unhealthy","output":"connection refused"/,
    );
  });
});
