// Two clusters on one machine, east and west, each with an instance of `payment`. East mirrors west
// and fails over to it. A client in east prints which instance serves its calls.
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { rollcall } from 'rollcall';

const main = fileURLToPath(import.meta.resolve('rollcall/cli'));
const ports = { east: Number(process.argv[2] ?? 7400), west: Number(process.argv[3] ?? 7500) };
const endpointsOf = (site) => [0, 10, 20].map((step) => `127.0.0.1:${ports[site] + step}`).join();
const inEast = `--endpoints ${endpointsOf('east')}`;
const directory = mkdtempSync(join(tmpdir(), 'rollcall-two-clusters-'));
const stop = new AbortController();
const exits = [];

/** Runs a command until the example stops. If the command ends first, so does the example. */
function start(line, ...more) {
  const args = [main, ...line.split(' '), ...more];
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'ignore', 'inherit'] });
  stop.signal.addEventListener('abort', () => child.kill());
  exits.push(once(child, 'exit').then(() => stop.abort()));
}

const run = (line) =>
  promisify(execFile)(process.execPath, [main, ...line.split(' ')], { signal: stop.signal });

async function startSite(site) {
  start(`dev --base-port ${ports[site]} --data-dir`, join(directory, site));
  await run(`status --wait 60 --endpoints ${endpointsOf(site)}`);
  const client = rollcall({ endpoints: endpointsOf(site), namespace: 'default' });
  const server = createServer((_request, response) => response.end(site)).listen(0, '127.0.0.1');
  await client.register('payment', server, { id: `${site}-1`, signals: false });
  return client;
}

/** The client knows only its own cluster and the name `payment`. */
async function call(payment) {
  let last;
  while (!stop.signal.aborted) {
    const outcome = await payment.fetch('/').then(
      async (response) => `calls are served by ${await response.text()}`,
      (error) => `a call failed: ${error.message}`,
    );
    if (outcome !== last && !stop.signal.aborted) console.log(outcome);
    last = outcome;
    await delay(100);
  }
}

let isInterrupted = false;
for (const signal of ['SIGINT', 'SIGTERM']) {
  process.on(signal, () => {
    isInterrupted = true;
    stop.abort();
  });
}
try {
  console.log('Starting the clusters east and west.');
  const [east] = await Promise.all([startSite('east'), startSite('west')]);
  stop.signal.throwIfAborted();
  start(`mirror rollcall --name west --from ${endpointsOf('west')} ${inEast}`);
  await east.service('payment-west').ready();
  await run(`failover payment payment-west ${inEast}`);
  const cli = `node ${relative('.', main)} --endpoints 127.0.0.1:${ports.east}`;
  console.log(`Try these in another terminal, and stop with Ctrl-C:
  ${cli} mirrors
  ${cli} maintenance on east-1
  ${cli} maintenance off east-1`);
  await call(east.service('payment'));
} catch (error) {
  if (!stop.signal.aborted) console.error(error.message);
}
stop.abort();
await Promise.all(exits);
rmSync(directory, { recursive: true, force: true });
process.exit(isInterrupted ? 0 : 1);
