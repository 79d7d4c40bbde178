// The only instance of a service is killed, and restarted after 3 s, while callers send POSTs.
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { rollcall } from '../../src/client/sdk.ts';
import { clientFor } from '../support/client-for.ts';
import { freePorts } from '../support/free-ports.ts';
import { disposeAfterAll } from '../support/hooks.ts';
import { until } from '../support/poll.ts';
import { ProcessCluster } from '../support/process-cluster.ts';
import { ProxyProcess } from '../support/proxy-process.ts';
import { repositoryRoot } from '../support/repository-root.ts';
import { SpawnedProgram } from '../support/spawned-program.ts';

const DOWN_MS = 3000;
/**
 * The kernel closes the sockets of a killed process one by one. After the request in flight has
 * failed, the caller's next one can still enter the accept queue, and is reset when the port closes.
 */
const REQUESTS_IN_FLIGHT = 2;
const MAIN = join(repositoryRoot(), 'dist/cli/rollcall.cjs');
const SERVER = `require('node:http')
  .createServer((_, response) => response.end(String(process.pid)))
  .on('connection', () => console.log('accepted'))
  .listen(process.env.PORT, '127.0.0.1');`;
const POST = { method: 'POST', body: 'x' };

const cluster = disposeAfterAll(await ProcessCluster.start({ nodes: 1 }));

function startRun(service: string, port: number): SpawnedProgram {
  const flags = `run --service ${service} --host 127.0.0.1 --port ${port} --`.split(' ');
  const env = { ROLLCALL_ENDPOINTS: cluster.endpoints.join(), PORT: String(port) };
  return new SpawnedProgram([process.execPath, MAIN, ...flags, process.execPath, '-e', SERVER], {
    env,
  });
}

/** Sends one request at a time. */
function startCaller(post: () => Promise<Response>) {
  let isStopped = false;
  const caller = {
    pid: '',
    failures: [] as string[],
    [Symbol.dispose]: () => void (isStopped = true),
  };
  const send = async (): Promise<void> => {
    try {
      const response = await post();
      const body = await response.text();
      if (response.ok) caller.pid = body;
      else caller.failures.push(body);
    } catch (error) {
      caller.failures.push(String((error as Error).cause ?? error));
    }
    if (!isStopped) setImmediate(() => void send());
  };
  void send();
  return caller;
}

test.for([
  ['program', 'crashed: the program exited with code 137'],
  ['run', 'crashed'],
] as const)(
  'after SIGKILL of %s, only requests in flight fail',
  { timeout: 60_000 },
  async ([victim, reason]) => {
    const service = `shop-${victim}`;
    const [port = 0] = await freePorts(1);
    using first = startRun(service, port);
    const flags = ['--service', service, '--listen', '127.0.0.1:0'];
    await using tcp = await ProxyProcess.start(cluster.endpoints, flags);
    await using http = await ProxyProcess.start(cluster.endpoints, ['--http', ...flags]);
    await using sdk = rollcall({ endpoints: cluster.endpoints });
    // The connections of run, and of the node.
    await first.prints('accepted', 2);
    using direct = startCaller(() => sdk.service(service).fetch('/', POST));
    using viaTcp = startCaller(() => fetch(`http://${tcp.addresses[0]}`, POST));
    using viaHttp = startCaller(() => fetch(`http://${http.addresses[0]}`, POST));
    const callers = [direct, viaTcp, viaHttp];
    await until('responses', () => callers.every(({ pid }) => pid !== ''));

    const oldPid = direct.pid;
    process.kill(victim === 'run' ? first.pid : Number(oldPid), 'SIGKILL');
    const restartAtMs = performance.now() + DOWN_MS;
    await until('the time of the restart', () => performance.now() >= restartAtMs);
    expect(sdk.service(service).heldRequests).toBe(1);
    using second = startRun(service, port);
    await second.until('its responses', () => callers.every(({ pid }) => pid !== oldPid));

    expect(callers.flatMap(({ failures }) => failures.at(REQUESTS_IN_FLIGHT) ?? [])).toEqual([]);
    using client = clientFor(cluster.endpoints);
    const { entries } = await client.history({ service_name: service });
    expect(entries.map(({ change }) => change?.reason)).toContain(reason);
  },
);
