// npm run demo:deploy: a service that uses the SDK is replaced, killed and paused under 300 calls
// per second, and the registry loses its leader and then every node. Each scenario allows only the
// failures that are unavoidable.
import { aroundAll, expect } from 'vitest';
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
import { isQuick, scenario } from '../../../support/scenario.ts';
import { integerVariable } from '../../../support/test-variables.ts';
import { startHaProxy } from './haproxy.ts';
import {
  addInstance,
  CALL_TIMEOUT_MS,
  CALLERS,
  type ScenarioContext,
  scenarios,
  untilServed,
} from './scenarios.ts';

/** Long enough that calls are in flight whenever an instance leaves. */
const WORK_MS = 30;
const RATE = integerVariable('RATE', 300);
const DRAINS = integerVariable('HASTY', 0) === 0;
const through = process.env['THROUGH'] ?? '';
if (!['', 'tcp', 'http', 'haproxy'].includes(through))
  throw new Error('THROUGH must be tcp, http or haproxy');

function statistics(calls: readonly Call[]): string {
  const times = calls.filter((call) => !isFailure(call)).map((call) => call.endMs - call.startMs);
  const failed = calls.filter(isFailure);
  const causes = failed.length > 0 ? ` (${countFailures(failed)})` : '';
  return `${calls.length} calls, ${failed.length} failed${causes}, p50 ${quantile(times, 0.5)}, p99 ${quantile(times, 0.99)}`;
}

let fixture: ScenarioContext;

aroundAll(async (runScenarios) => {
  if (through === 'haproxy') expect(whyNoProgram('haproxy')).toBeUndefined();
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
  const load = { callsPerSecond: RATE / CALLERS, timeoutMs: CALL_TIMEOUT_MS };
  for (let n = 0; n < CALLERS; n++)
    deployment.addCaller({ route: 'balanced', endpoints, proxy, ...load });
  const sdk = DRAINS ? 'drain' : 'no-drain';
  fixture = {
    deployment,
    launch: ({ id }) => serviceCommand({ id, ports: [0], workMs: WORK_MS, sdk }),
    cluster,
    quick: isQuick(),
    overTcp: through === 'tcp',
  };
  await Promise.all([addInstance(fixture), addInstance(fixture), addInstance(fixture)]);
  await untilServed(fixture, 0);
  await runScenarios();
  await deployment.finish();
  print(`all: ${statistics(deployment.calls)}`);
});

for (const step of scenarios) {
  scenario(step.name, async ({ skip }) => {
    // HAProxy keeps using a hanging instance until the registry detects it.
    if (through === 'haproxy' && step.name === 'hang')
      skip('HAProxy has no circuit breaker in this configuration');
    const startMs = monotonicMs();
    const summary = await step.run(fixture);
    await fixture.deployment.settle();
    const calls = fixture.deployment.calls.filter(({ endMs }) => endMs >= startMs);
    expect.soft(step.excess(calls.filter(isFailure), !fixture.overTcp)).toBeUndefined();
    return `${statistics(calls)}; ${summary}`;
  });
}
