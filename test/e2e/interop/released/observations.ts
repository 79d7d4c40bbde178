// What a program shows of a library's behaviour, in a form that two runs can be compared in.
import assert from 'node:assert/strict';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { text } from 'node:stream/consumers';
import type { Instance__Output } from '../../../../src/shared/schema/gen/rollcall/v1/Instance.ts';
import { listenLocally } from '../../../support/free-ports.ts';
import { SpawnedProgram } from '../../../support/spawned-program.ts';
import { Driver } from '../clients/driver.ts';
import type { Fixture } from '../clients/fixture.ts';

/** Requires the exit code 0. */
export async function outputOf(
  command: readonly string[],
  env: NodeJS.ProcessEnv,
): Promise<string> {
  using program = new SpawnedProgram(command, { env });
  assert.equal(await program.exited(), 0, program.output);
  return program.output;
}

/** The fields that the registering program decides, except its port and its generated id. */
export function fieldsOf(instance: Instance__Output) {
  const { service_name, host, status, ttl_ms, weight, version, zone, region, tags } = instance;
  const { metadata, ports, checks } = instance;
  const fields = { service_name, host, status, ttl_ms, weight, version, zone, region, tags };
  return { ...fields, metadata, ports, checks };
}

export async function recordOf(fixture: Fixture, service: string): Promise<unknown> {
  const [instance, ...others] = await fixture.instances(service);
  assert.ok(instance !== undefined && others.length === 0, `${service} has one instance`);
  return fieldsOf(instance);
}

/** Takes the conformance driver of a release through the life of an instance. */
export async function driverSession(
  fixture: Fixture,
  command: readonly string[],
): Promise<unknown> {
  using driver = new Driver('released', command, fixture.env);
  await driver.send('register', { service: 'ledger', id: 'own' });
  await driver.send('watch', { service: 'ledger' });
  await driver.lists(['own']);
  const observed = [await recordOf(fixture, 'ledger'), await driver.send('get')];
  await fixture.remove('own');
  await driver.lists([]);
  await driver.send('register', { service: 'ledger', id: 'next' });
  await driver.lists(['next']);
  await driver.send('setDraining');
  await driver.lists([]);
  observed.push(await recordOf(fixture, 'ledger'), await driver.send('deregister'));
  observed.push(await driver.send('close'));
  await fixture.hasStatuses('ledger', []);
  return observed;
}

/** An instance that records its requests. The path /N gets the status N, and /reset no response. */
export class Recorder implements AsyncDisposable {
  /** Responds with 503 to every request. */
  isFailing = false;
  hadEmptyConnection = false;
  readonly #server: Server;
  readonly #requests: unknown[] = [];

  constructor() {
    this.#server = createServer((request, response) => void this.#respond(request, response));
    this.#server.on('connection', (socket) =>
      socket.on('close', () => {
        this.hadEmptyConnection ||= socket.bytesRead === 0;
      }),
    );
  }

  async #respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method, url = '', headers } = request;
    // These name a port.
    const { host: _host, forwarded: _forwarded, ...others } = headers;
    this.#requests.push({ method, url, headers: others, body: await text(request) });
    const status = this.isFailing ? 503 : Number(url.slice(1));
    if (url === '/reset') response.destroy();
    else response.writeHead(status, { connection: 'close' }).end('done');
  }

  listen(): Promise<number> {
    return listenLocally(this.#server);
  }

  /** The requests since the last call. */
  take(): readonly unknown[] {
    return this.#requests.splice(0);
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.#server.closeAllConnections();
    return this.#server[Symbol.asyncDispose]();
  }
}
