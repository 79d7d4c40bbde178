// The only instance of a service restarts under `rollcall run`, while every client has a request.
import { defined } from '../../../../src/shared/lib/assert.ts';
import { cliCommand } from '../../../support/deployment/deployment.ts';
import { freePorts } from '../../../support/free-ports.ts';
import { bodyOf, SpawnedProgram } from '../../../support/spawned-program.ts';
import { eventually } from '../eventually.ts';
import { CLIENTS } from './clients.ts';
import { expectSame, record, type Recording } from './comparison.ts';
import { exchangesNamed } from './exchanges.ts';
import { type Fixture, type Mode, MODES, pathTo, type Server } from './fixture.ts';

let services = 0;

/** Restarts once for each of the named exchanges, which the proxy holds meanwhile. */
export async function restart(
  fixture: Fixture,
  server: Server,
  mode: Mode,
  held: readonly string[],
): Promise<string> {
  services += 1;
  const service = `shop-${services}`;
  const [port = 0, metrics = 0] = await freePorts(2);
  const options = `--service ${service} --port ${port} --host 127.0.0.1 --restart-timeout 10m`;
  const run = `run --endpoints ${fixture.endpoints.join(',')} ${options} --`;
  using instances = new DisposableStack();
  const start = (): SpawnedProgram => {
    const command = cliCommand(run, ...fixture.command(server, port));
    return instances.use(new SpawnedProgram(command, { cwd: fixture.environment.directory }));
  };
  let instance = start();
  await instance.prints('registered');
  const listen = `--service ${service} --listen 127.0.0.1:0 --metrics 127.0.0.1:${metrics}`;
  await using proxy = await fixture.environment.startProxy([...MODES[mode], ...listen.split(' ')]);
  const path = pathTo(defined(proxy.addresses[0], 'the address of the proxy'), mode);
  const sendAll = (name: string): Promise<readonly Recording[]> => {
    const exchange = exchangesNamed(name);
    return Promise.all(
      CLIENTS.map((client) => record(fixture.client(client), path, exchange, fixture.files)),
    );
  };
  const heldCount = async (): Promise<number> =>
    Number(/^rollcall_proxy_held_requests\S* (\d+)/m.exec(await bodyOf(metrics, '/metrics'))?.[1]);
  const direct: Recording[] = [];
  for (const client of CLIENTS) direct.push(await fixture.direct(client, server));
  const compare = (recordings: readonly Recording[], when: string): void => {
    for (const [at, recording] of recordings.entries())
      expectSame(recording, defined(direct[at], 'a recording'), `${CLIENTS[at]} ${when}`);
  };
  for (const name of held) {
    // Every client but curl keeps this connection in its pool.
    compare(await sendAll('GET'), 'before the restart');
    instance.kill('SIGTERM');
    await instance.exited();
    const pending = sendAll(name);
    await eventually('the number of held requests', heldCount, CLIENTS.length, instance);
    instance = start();
    compare(await pending, 'during the restart');
  }
  return `${CLIENTS.length} clients held: ${held.join(', ')}`;
}
