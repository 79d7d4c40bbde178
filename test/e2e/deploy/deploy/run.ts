// npm run demo:deploy: a service that uses the SDK is replaced, killed and paused under 300 calls
// per second, and the registry loses its leader and then every node. Exits 0 only if all failed
// calls were unavoidable.
import { Command, Option } from 'commander';
import {
  type Call,
  countFailures,
  isFailure,
  quantile,
} from '../../../support/deployment/calls.ts';
import { Deployment, serviceCommand } from '../../../support/deployment/deployment.ts';
import { freePorts } from '../../../support/free-ports.ts';
import { whyNoProgram } from '../../../support/harness/environments/command.ts';
import { monotonicMs } from '../../../support/monotonic-clock.ts';
import { ProcessCluster } from '../../../support/process-cluster.ts';
import { ProxyProcess } from '../../../support/proxy-process.ts';
import { print } from '../../../support/print.ts';
import { parseUsage, usageOrExit } from '../../../support/usage.ts';
import { startHaProxy } from './haproxy.ts';
import {
  addInstance,
  CALL_TIMEOUT_MS,
  CALLERS,
  type Scenario,
  type ScenarioContext,
  scenarios,
  untilServed,
} from './scenarios.ts';

/** Long enough that calls are in flight whenever an instance leaves. */
const WORK_MS = 30;
const KINDS = ['tcp', 'http', 'haproxy'] as const;

interface Options {
  readonly quick?: boolean;
  readonly hasty?: boolean;
  readonly through?: (typeof KINDS)[number];
  readonly rate: string;
}

const parseOptions = (args: readonly string[]): Options =>
  parseUsage(
    new Command('npm run demo:deploy --')
      .description('replaces a service under load, and stops the registry')
      .option('--rate <n>', 'calls per second; use fewer on a busy host', '300')
      .addOption(
        new Option(
          '--through <kind>',
          'clients use `rollcall proxy` (tcp, http) or HAProxy with DNS instead of the SDK',
        ).choices([...KINDS]),
      )
      .option('--quick', 'fewer replacements, and a shorter outage')
      .option('--hasty', 'instances deregister without draining, so the run must fail'),
    args,
  ).opts();

function row(name: string, calls: readonly Call[], summary: string): string {
  const times = calls.filter((call) => !isFailure(call)).map((call) => call.endMs - call.startMs);
  const cells = [
    String(calls.length).padStart(8),
    String(calls.filter(isFailure).length).padStart(6),
    quantile(times, 0.5).padStart(10),
    quantile(times, 0.99).padStart(10),
  ];
  return `${name.padEnd(14)}${cells.join('  ')}  ${summary}`;
}

/** Returns the violated guarantees. */
async function runScenario(
  scenario: Scenario,
  context: ScenarioContext,
): Promise<readonly string[]> {
  const startMs = monotonicMs();
  const summary = await scenario.run(context);
  await deployment.settle();
  const calls = deployment.calls.filter(({ endMs }) => endMs >= startMs);
  print(row(scenario.name, calls, summary));
  const failed = calls.filter(isFailure);
  if (failed.length > 0) print(`${' '.repeat(14)}failed: ${countFailures(failed)}`);
  const excess = scenario.excess(failed, !context.overTcp);
  return excess === undefined ? [] : [`${scenario.name}: ${excess}`];
}

const { quick = false, hasty = false, rate, through } = usageOrExit(parseOptions);
if (through === 'haproxy' && whyNoProgram('haproxy') !== undefined) {
  process.stderr.write('--through: haproxy is not installed (Debian: apt-get install haproxy)\n');
  process.exit(2);
}
const dnsAddresses = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
await using cluster = await ProcessCluster.start({
  ownFlags: (id) => ['--listen-dns', dnsAddresses[Number(id.slice(1)) - 1] ?? 'off'],
});
const { endpoints } = cluster;
const proxyFlags = `--service payment --listen 127.0.0.1:0${through === 'http' ? ' --http' : ''}`;
await using ownProxy =
  through && through !== 'haproxy'
    ? await ProxyProcess.start(endpoints, proxyFlags.split(' '))
    : undefined;
await using deployment = new Deployment({ endpoints });
const proxy =
  through === 'haproxy'
    ? await startHaProxy(deployment, cluster.directory, dnsAddresses)
    : ownProxy?.addresses[0];
const load = { callsPerSecond: Number(rate) / CALLERS, timeoutMs: CALL_TIMEOUT_MS };
for (let n = 0; n < CALLERS; n++)
  deployment.addCaller({ route: 'balanced', endpoints, proxy, ...load });
const sdk = hasty ? 'no-drain' : 'drain';
const fixture: ScenarioContext = {
  deployment,
  launch: ({ id }) => serviceCommand({ id, ports: [0], workMs: WORK_MS, sdk }),
  cluster,
  quick,
  overTcp: through === 'tcp',
};
await Promise.all([addInstance(fixture), addInstance(fixture), addInstance(fixture)]);
await untilServed(fixture, 0);
print(`${'scenario'.padEnd(14)}   calls  failed         p50         p99  summary`);
const violations: string[] = [];
for (const scenario of scenarios) {
  // HAProxy keeps using a hanging instance until the registry detects it.
  if (through === 'haproxy' && scenario.name === 'hang') {
    print('hang: skipped, because HAProxy has no circuit breaker in this configuration');
  } else violations.push(...(await runScenario(scenario, fixture)));
}
await deployment.finish();
print(row('all', deployment.calls, ''));
for (const violation of violations) print(`FAILED ${violation}`);
print(violations.length === 0 ? 'demo:deploy: passed' : 'demo:deploy: failed');
process.exitCode = violations.length === 0 ? 0 : 1;
