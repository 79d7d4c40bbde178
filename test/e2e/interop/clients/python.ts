// The Python client under real servers, across forks, and with its HTTP libraries.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { expect } from 'vitest';
import { Certificates } from '../../../support/certificates.ts';
import { freePorts } from '../../../support/free-ports.ts';
import { childrenOf, processState, threadsAccepting } from '../../../support/process-state.ts';
import { startSocketRelay } from '../../../support/socket-relay.ts';
import { bodyOf, SpawnedProgram } from '../../../support/spawned-program.ts';
import { Driver } from './driver.ts';
import { Fixture, type Scenario } from './fixture.ts';
import { codeBlock, PROGRAMS } from './installation.ts';
import { CLIENTS, shell } from './toolchain.ts';

export const SERVERS = join(PROGRAMS, '../python-servers');
const CRASH = /Traceback|SIGKILL|SIGABRT|SIGSEGV|NO MERCY/;
const GUNICORN = 'gunicorn flask_app:app --bind 127.0.0.1:$PORT --workers 2 --config guide.py';
const UWSGI =
  'pyuwsgi --module flask_app:app --http-socket 127.0.0.1:$PORT --master --processes 2 --die-on-term --disable-logging';

function start(fixture: Fixture, command: string, env: NodeJS.ProcessEnv = {}): SpawnedProgram {
  const programs = fixture.setup.python;
  const cwd = fixture.cluster.directory;
  const paths = {
    HOME: cwd,
    PYTHONPATH: SERVERS,
    PYTHONPYCACHEPREFIX: join(programs, '../bytecode'),
  };
  return new SpawnedProgram(['sh', '-c', `exec "${programs}"/${command}`], {
    cwd,
    env: { ...fixture.env, ...paths, ...env },
  });
}

/** An instance of `payment` that responds with its id. */
async function payment(fixture: Fixture, id: string): Promise<Server> {
  const server = createServer((_, response) => response.end(id)).listen(0, '127.0.0.1');
  await once(server, 'listening');
  await fixture.put('payment', id, { port: (server.address() as AddressInfo).port });
  return server;
}

/** Saves a code block of the guide as guide.py, and returns the port that it uses. */
async function saveGuide(fixture: Fixture, text: string, prefix = ''): Promise<number> {
  const [port = 0] = await freePorts(1);
  const code = codeBlock('guides/python.md', text).replaceAll('8080', String(port));
  writeFileSync(join(fixture.cluster.directory, 'guide.py'), prefix + code);
  return port;
}

async function exitsCleanly(program: SpawnedProgram): Promise<void> {
  assert.equal(await program.exited(), 0, program.output);
  assert.doesNotMatch(program.output, CRASH);
}

/** Waits for the port to open, and fails if a worker hangs. */
async function responseOf(server: SpawnedProgram, port: number): Promise<string> {
  let body = 'ECONNREFUSED';
  const request = async (): Promise<void> => {
    body = '';
    body = await bodyOf(port, '/');
  };
  await server.until('a response', () => {
    if (body === 'ECONNREFUSED') void request();
    return body !== '';
  });
  return body;
}

/** Stops each worker that has responded, so that the next request must go to the other. */
async function bothWorkersCall(server: SpawnedProgram, port: number, id: string): Promise<void> {
  const call = async (): Promise<number> => {
    const body = await responseOf(server, port);
    assert.match(body, new RegExp(`^[1-9]\\d* ${id}$`), server.output);
    return Number.parseInt(body, 10);
  };
  const worker = await call();
  process.kill(worker, 'SIGSTOP');
  await server.until('the worker to stop', () => processState(worker) === 'T');
  await call();
  process.kill(worker, 'SIGCONT');
}

/** uWSGI exits within its signal handler, which deadlocks in any other thread. */
const signalsReachMainThreads = (server: SpawnedProgram): Promise<void> =>
  server.until('background threads to block signals', () =>
    [server.pid, ...childrenOf(server.pid)].every((pid) =>
      threadsAccepting(pid, 'SIGINT').every((thread) => thread === pid),
    ),
  );

const workersFollow =
  (command: string, { prefix = '', registers = false } = {}): Scenario =>
  async (setup) => {
    await using fixture = await Fixture.start(setup);
    await using old = await payment(fixture, 'old');
    const port = await saveGuide(fixture, 'when_ready', prefix);
    using server = start(fixture, command, {
      PORT: String(port),
      REGISTERS: registers ? '1' : '',
    });
    await bothWorkersCall(server, port, 'old');
    await using _ = await payment(fixture, 'new');
    await fixture.drainWaitsFor('old', 0);
    old.closeAllConnections();
    await bothWorkersCall(server, port, 'new');
    const isGunicorn = command.startsWith(GUNICORN);
    if (isGunicorn || registers) await fixture.hasStatuses('shop', ['HEALTHY']);
    if (command.startsWith(UWSGI)) await signalsReachMainThreads(server);
    server.kill('SIGTERM');
    await exitsCleanly(server);
    // uWSGI's master runs no exit handlers.
    if (isGunicorn) assert.deepEqual(await fixture.instances('shop'), []);
  };

const servesDuringDrain =
  (text: string, command: string): Scenario =>
  async (setup) => {
    await using fixture = await Fixture.start(setup);
    await using _ = await payment(fixture, 'ok');
    const port = await saveGuide(fixture, text);
    using server = start(fixture, command, { PORT: String(port) });
    const driver = [join(setup.python, 'python'), join(PROGRAMS, 'driver.py')];
    using watcher = new Driver('python', driver, fixture.env);
    await watcher.send('watch', { service: 'shop' });
    await server.until('an instance', async () => (await watcher.send('list')).length === 1);
    assert.match(await responseOf(server, port), /ok$/);
    const [id = ''] = await watcher.send('list');
    await watcher.send('hold');
    server.kill('SIGTERM');
    await watcher.lists([]);
    await fixture.drainWaitsFor(id, 1);
    assert.match(await responseOf(server, port), /ok$/);
    await watcher.send('release');
    await exitsCleanly(server);
  };

const celery: Scenario = async (setup) => {
  await using fixture = await Fixture.start(setup);
  await using _ = await payment(fixture, 'paid');
  using worker = start(fixture, 'celery -A celery_app worker -c 2 --max-tasks-per-child 2');
  await worker.prints(' paid', 8);
  assert.ok(new Set(worker.output.match(/charged: \d+/g)).size >= 4, worker.output);
  await fixture.hasStatuses('shop', ['HEALTHY']);
  worker.kill('SIGTERM');
  await exitsCleanly(worker);
  assert.deepEqual(await fixture.instances('shop'), []);
};

const django: Scenario = async (setup) => {
  await using fixture = await Fixture.start(setup);
  using _ = start(fixture, 'python -m django_app');
  await fixture.hasStatuses('payment', ['HEALTHY']);
  for (const text of ['import Session', 'import Transport']) {
    await saveGuide(fixture, text);
    using caller = start(fixture, 'python guide.py');
    await exitsCleanly(caller);
    assert.match(caller.output, /paid at payment/);
  }
};

const forks: Scenario = async (setup) => {
  await using fixture = await Fixture.start(setup);
  const command = [join(setup.python, 'python'), join(PROGRAMS, 'forking.py')];
  using program = new SpawnedProgram(command, { env: fixture.env });
  await exitsCleanly(program);
  for (const service of ['forking', 'child'])
    assert.deepEqual(await fixture.instances(service), []);
};

const forkInOutage: Scenario = async (setup) => {
  await using fixture = await Fixture.start(setup);
  await using _ = await payment(fixture, 'paid');
  using parent = start(fixture, 'python -m fork_in_outage');
  await parent.prints('ready');
  await fixture.first.kill();
  parent.stdin.end();
  await parent.prints(' paid');
};

const mainReturns: Scenario = async (setup) => {
  await using fixture = await Fixture.start(setup);
  await using relay = await startSocketRelay(fixture.first.clientAddress);
  using program = start(fixture, 'python -m main_returns', {
    ROLLCALL_ENDPOINTS: relay.address,
  });
  for (const id of ['a', 'b']) {
    await fixture.put('payment', id);
    program.stdin.write(`${id}\n`);
    await program.prints(`listed ${id}`);
    relay.cut();
    await fixture.remove(id);
  }
  program.stdin.end();
  await exitsCleanly(program);
};

const checks: Scenario = async (setup) => {
  using certificates = new Certificates();
  await using fixture = await Fixture.start(setup);
  using program = start(fixture, `python -m checks "${certificates.path('ca.crt')}"`);
  for (const [report, status] of Object.entries({ critical: 'UNHEALTHY', passing: 'HEALTHY' })) {
    program.stdin.write(`${report}\n`);
    await fixture.hasStatuses('worker', [status]);
  }
  await fixture.remove('worker');
  await fixture.hasStatuses('worker', ['HEALTHY']);
  const [http, grpc, tcp, reported] = (await fixture.instances('probed'))[0]?.checks ?? [];
  expect(http).toMatchObject({
    interval_ms: 1500,
    timeout_ms: 250,
    failures_to_unhealthy: 4,
    successes_to_healthy: 5,
    initial_status: 'WARNING',
  });
  // A field that the API gains fails here until the client has it.
  for (const message of [http, http?.http, grpc?.grpc, tcp?.tcp, reported?.reported]) {
    assert.ok(message, program.output);
    for (const [name, value] of Object.entries(message)) assert.ok(value, name);
  }
};

const unitTests: Scenario = async ({ python }) => {
  using certificates = new Certificates();
  certificates.issue('payment', { hosts: ['payment', 'localhost'] });
  writeFileSync(certificates.path('guide.py'), codeBlock('guides/python.md', 'import FakeClient'));
  await shell(
    certificates.directory,
    `python guide.py; python -B -m unittest discover -s "${CLIENTS}/python/tests"`,
    python,
  );
};

export const SCENARIOS = {
  'Python: the tests of the adapters, the fake and invalid input pass': unitTests,
  'Python: forked children connect, and leave the parent alone': forks,
  'Python: a child that is forked in an outage calls a service': forkInOutage,
  'Python: every check field arrives, and a report survives a lost registration': checks,
  'Python: preloaded gunicorn workers follow changes': workersFollow(`${GUNICORN} --preload`),
  'Python: gevent workers follow changes': workersFollow(`${GUNICORN} -k gevent`),
};

/** `--quick` omits these. */
export const SERVER_SCENARIOS = {
  'Python: a watch outlives the main thread, and works where no thread can start': mainReturns,
  'Python: Flask serves during its drain': servesDuringDrain('app.run(', 'python guide.py'),
  'Python: Django gets its name from checks, requests and httpx': django,
  'Python: replaced Celery children call a service': celery,
  'Python: uWSGI workers follow changes': workersFollow(UWSGI),
  'Python: uWSGI registers at import': workersFollow(`${UWSGI} --py-call-uwsgi-fork-hooks`, {
    registers: true,
  }),
  'Python: gunicorn serves during its drain': servesDuringDrain('when_ready', GUNICORN),
  'Python: sync gunicorn workers follow changes': workersFollow(GUNICORN),
  'Python: threaded gunicorn workers follow changes': workersFollow(`${GUNICORN} --threads 4`),
  'Python: preloaded gevent workers follow changes': workersFollow(
    `${GUNICORN} -k gevent --preload`,
  ),
  'Python: the workers of a patched gevent master follow changes': workersFollow(
    `${GUNICORN} -k gevent --preload`,
    { prefix: 'from gevent import monkey; monkey.patch_all()\n' },
  ),
  'Python: uWSGI registers without fork hooks': workersFollow(UWSGI, { registers: true }),
  'Python: lazy uWSGI workers follow changes': workersFollow(`${UWSGI} --lazy-apps`),
  'Python: uvicorn workers follow changes': workersFollow(
    'uvicorn asgi_app:app --port $PORT --workers 2 --lifespan off --timeout-worker-healthcheck 60',
  ),
};
