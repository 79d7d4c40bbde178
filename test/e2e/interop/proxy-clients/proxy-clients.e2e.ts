// npm run suite -- proxy-clients: real clients and servers on both sides of `rollcall proxy`. Each
// result must equal that of the same exchange made directly.
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { aroundAll, expect } from 'vitest';
import { FULL, isQuick, scenario } from '../../../support/scenario.ts';
import { codeBlock } from '../clients/code-block.ts';
import { isIsolated, useHosts } from '../tools/namespaces.ts';
import { type Client, type ClientName, CLIENTS, offers, startClient } from './clients.ts';
import {
  exceptionsOfOneCaller,
  gatewayLoop,
  gatewayToAnotherService,
  reusesConnections,
} from './combinations.ts';
import { expectSame, type Path, record } from './comparison.ts';
import { EXCHANGES, exchangesNamed } from './exchanges.ts';
import { type Fixture, type Mode, MODES, type Server, SERVERS, startFixture } from './fixture.ts';
import { restart } from './restart.ts';

const modes = Object.keys(MODES) as readonly Mode[];
let fixture: Fixture;

aroundAll(async (runScenarios) => {
  if (isIsolated) await useHosts(SERVERS.map((server) => `127.0.0.1 ${server}.localhost`));
  await using started = await startFixture();
  fixture = started;
  await runScenarios();
});

/** Makes the exchanges with each of the servers, and compares it with the direct one. */
async function compare(
  client: Client,
  pathTo: (server: Server) => Path,
  exchanges: typeof EXCHANGES,
): Promise<string> {
  let count = 0;
  for (const server of SERVERS) {
    const direct = await fixture.direct(client.name, server);
    const proxied = await record(client, pathTo(server), exchanges, fixture.files);
    count += expectSame(proxied, direct, server);
  }
  return `${count} exchanges`;
}

/** The guide's ways to name a service to a proxy that serves all of them. */
function byHostName(name: ClientName): void {
  const exchanges = isQuick() ? exchangesNamed('GET', 'POST', 'redirect', 'WebSocket') : EXCHANGES;
  const through = (client: Client, pathTo: (server: Server) => Path): Promise<string> =>
    compare(client, (server) => ({ ...pathTo(server), isHttp: true }), exchanges);
  scenario(`${name}, service in the URL`, ({ skip }) => {
    skip(!isIsolated && name !== 'curl', 'defining host names needs namespaces');
    const [, port] = fixture.router.split(':');
    return through(fixture.client(name), (server) => ({
      authority: `${server}.localhost:${port}`,
    }));
  });
  if (offers(name, 'Host header')) {
    scenario(`${name}, service in the Host header`, () =>
      through(fixture.client(name), (hostHeader) => ({ authority: fixture.router, hostHeader })),
    );
  }
  scenario(`${name}, http_proxy`, async () => {
    using client = startClient(name, fixture.tools, fixture.router);
    return await through(client, (authority) => ({ authority }));
  });
}

for (const name of CLIENTS) {
  scenario(`${name}, connection reuse`, () => reusesConnections(fixture, name));
  if (name === 'Apache' && isQuick()) continue;
  for (const mode of modes) {
    scenario(`${name}, ${mode}`, () =>
      compare(fixture.client(name), (server) => fixture.path(server, mode), EXCHANGES),
    );
  }
  byHostName(name);
}

for (const example of ['curl http://127.0.0.1:8000/', 'curl http://payment.localhost:8000/']) {
  scenario(`the guide's ${example}`, async ({ skip }) => {
    skip(!isIsolated, 'port 8000 needs namespaces');
    const [proxy = '', curl = ''] = codeBlock('guides/proxy.md', example).split('\n');
    await using _ = await fixture.environment.startProxy(proxy.split(' ').slice(2));
    const args = [...curl.split(' ').slice(1), '--include', '--noproxy', '*'];
    const { stdout } = await promisify(execFile)(fixture.tools.curl, args);
    expect(stdout).toContain('seen-request: GET /');
    return proxy;
  });
}

scenario("one caller's exceptions in uvicorn", () => exceptionsOfOneCaller(fixture));
scenario('a gateway that rewrites Host', () => gatewayToAnotherService(fixture));
scenario('a gateway that keeps Host', () => gatewayLoop(fixture));

for (const server of SERVERS) {
  for (const mode of modes) {
    const held = isQuick() ? ['POST'] : ['POST', 'GET', 'large upload', 'chunked upload'];
    const options = server === 'uvicorn' ? {} : FULL;
    scenario(`restart of ${server}, ${mode}`, () => restart(fixture, server, mode, held), options);
  }
}
