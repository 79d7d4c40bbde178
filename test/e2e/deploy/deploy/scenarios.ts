// The scenarios applied to the service and the registry under load, and the failures each allows.
import { setTimeout as delay } from 'node:timers/promises';
import type { Call } from '../../../support/deployment/calls.ts';
import {
  type Deployment,
  type Launch,
  TIMEOUT_MS,
} from '../../../support/deployment/deployment.ts';
import { monotonicMs } from '../../../support/monotonic-clock.ts';
import { pollUntil } from '../../../support/poll.ts';
import type { ProcessCluster } from '../../../support/process-cluster.ts';

export const CALLERS = 4;
/** The timeout of a call, which is what a hanging instance costs a client. */
export const CALL_TIMEOUT_MS = 10_000;

export interface ScenarioContext {
  readonly deployment: Deployment;
  readonly launch: Launch;
  readonly cluster: ProcessCluster;
  readonly quick: boolean;
  /** The clients use a TCP proxy: it does not retry, and a connection stays with its instance. */
  readonly overTcp: boolean;
}

/**
 * Resolves once every client has a response to a call begun after `sinceMs`. With `id`, it must
 * come from that instance; behind a TCP proxy, one such response is enough.
 */
export async function untilServed(
  { deployment: { calls }, overTcp }: ScenarioContext,
  sinceMs: number,
  id?: string,
): Promise<void> {
  const counts = ({ startMs, problem, instance }: Call): boolean =>
    startMs > sinceMs && problem === undefined && (id === undefined || instance === id);
  const served = () => new Set(calls.filter(counts).map(({ caller }) => caller));
  await pollUntil(() => served().size >= (id !== undefined && overTcp ? 1 : CALLERS), {
    what: `a response to each client from ${id ?? 'any instance'}`,
    timeoutMs: TIMEOUT_MS,
    everyMs: 50,
    explain: () => `served: ${[...served()].join()}`,
  });
}

/** Starts an instance and waits until it is in use, as a supervisor does. */
export async function addInstance(context: ScenarioContext): Promise<void> {
  await untilServed(context, 0, await context.deployment.add(context.launch));
}

async function replaceOldest(context: ScenarioContext): Promise<void> {
  await addInstance(context);
  await context.deployment.removeOldest();
}

interface Scenario {
  readonly name: string;
  /** Resolves with a short summary. */
  run(context: ScenarioContext): Promise<string>;
  /**
   * Returns why these failures are not allowed, or undefined if they are. `retries`: the client or
   * an HTTP proxy retries idempotent requests.
   */
  excess(failed: readonly Call[], retries: boolean): string | undefined;
}

const none = ([first]: readonly Call[]): string | undefined =>
  first === undefined ? undefined : `a ${first.kind} failed with ${first.problem}`;

const sinceMs = (ms: number): string => `${(monotonicMs() - ms).toFixed(0)} ms`;

const deploys: Scenario = {
  name: 'replacements',
  async run(context) {
    const count = context.quick ? 6 : 20;
    for (let done = 0; done < count; done += 1) await replaceOldest(context);
    return `${count} instances replaced, one after the other`;
  },
  excess: none,
};

/** The errors of a broken connection. The last one comes from a proxy. */
const BROKEN = new Set(['ECONNRESET', 'EPIPE', 'UND_ERR_SOCKET', 'status 502']);

const killed: Scenario = {
  name: 'kill -9',
  async run(context) {
    const { deployment } = context;
    await addInstance(context);
    const atMs = monotonicMs();
    await deployment.killOldest();
    await untilServed(context, atMs);
    return `the other instances served every client within ${sinceMs(atMs)}`;
  },
  excess(failed, retries) {
    const retryable = retries ? failed.find(({ kind }) => kind !== 'POST') : undefined;
    if (retryable !== undefined) return none([retryable]);
    const unsent = failed.find(({ problem }) => !BROKEN.has(problem ?? ''));
    if (unsent !== undefined) return none([unsent]);
    // Each connection to the killed instance may have had a call in flight.
    if (!retries) return undefined;
    // A client that knows of the failure must send no more calls there.
    const late = failed.find((call) =>
      failed.some((other) => other.caller === call.caller && other.endMs < call.startMs),
    );
    return late === undefined ? undefined : 'a client called the killed instance after a failure';
  },
};

/** Hanging calls allowed per client until three have failed and the instance looks the busiest. */
const MAX_HANGING = 12;

const hanging: Scenario = {
  name: 'hang',
  async run(context) {
    const { deployment } = context;
    const { id, program } = deployment.oldest;
    const atMs = monotonicMs();
    program.kill('SIGSTOP');
    // Let the first calls time out; later ones show whether clients still use the instance.
    await delay(1.5 * CALL_TIMEOUT_MS);
    program.kill('SIGCONT');
    const lastMs = Math.max(atMs, ...deployment.failures.map(({ startMs }) => startMs));
    const backMs = monotonicMs();
    await untilServed(context, backMs, id);
    const calledMs = (lastMs - atMs).toFixed(0);
    return `clients called it for ${calledMs} ms; used again ${sinceMs(backMs)} after it resumed`;
  },
  excess(failed) {
    const other = failed.find(({ problem }) => problem !== 'TimeoutError');
    if (other !== undefined) return none([other]);
    const max = CALLERS * MAX_HANGING;
    return failed.length <= max ? undefined : `${failed.length} calls hung, more than ${max}`;
  },
};

const leaders: Scenario = {
  name: 'leader killed',
  async run(context) {
    const { cluster } = context;
    const times: string[] = [];
    for (let kill = 0; kill < 2; kill += 1) {
      const leader = await cluster.waitForLeader();
      const atMs = monotonicMs();
      await leader.kill('SIGKILL');
      const next = await cluster.waitForLeader();
      times.push(`${next.id} leads after ${sinceMs(atMs)}`);
      await replaceOldest(context);
      leader.start();
      await cluster.waitForEqualHashes(cluster.nodes, TIMEOUT_MS);
    }
    return `${times.join(', ')}; an instance replaced each time`;
  },
  excess: none,
};

const outage: Scenario = {
  name: 'registry down',
  async run(context) {
    const { cluster, quick } = context;
    const seconds = quick ? 10 : 60;
    await Promise.all(cluster.nodes.map((node) => node.kill('SIGKILL')));
    await delay(seconds * 1000);
    const backMs = monotonicMs();
    for (const node of cluster.nodes) node.start();
    await cluster.waitForLeader(TIMEOUT_MS);
    await replaceOldest(context);
    await untilServed(context, monotonicMs());
    return `no node for ${seconds} s; an instance replaced ${sinceMs(backMs)} after they came back`;
  },
  excess: none,
};

export const scenarios: readonly Scenario[] = [deploys, killed, hanging, leaders, outage];
