// Calls `payment` ten times a second, using Node's resolver to find addresses and ports.
// Usage: node caller.js
import { Resolver } from 'node:dns/promises';
import { setTimeout as delay } from 'node:timers/promises';

const SERVICE = 'payment.default.svc.cluster.local';
const resolver = new Resolver({ timeout: 500, tries: 2 });
resolver.setServers(['127.0.0.1:7453', '127.0.0.1:7463', '127.0.0.1:7473']);

let urls = [];

/** A name without records: no instance is healthy, or one has left since the SRV query. */
function noRecords(error) {
  if (error.code === 'ENODATA' || error.code === 'ENOTFOUND') return [];
  throw error;
}

async function urlsOf({ name, port }) {
  const addresses = await resolver.resolve4(name).catch(noRecords);
  return addresses.map((address) => `http://${address}:${port}/`);
}

async function look() {
  try {
    const targets = await resolver.resolveSrv(SERVICE).catch(noRecords);
    urls = (await Promise.all(targets.map(urlsOf))).flat();
  } catch {
    // On any other error, keep the last known instances.
  }
}

async function call() {
  const first = Math.floor(Math.random() * urls.length);
  let problem = new Error('no instance is healthy');
  for (const url of [...urls.slice(first), ...urls.slice(0, first)]) {
    try {
      return await (await fetch(url)).text();
    } catch (error) {
      // Try the next instance.
      problem = error.cause ?? error;
    }
  }
  throw problem;
}

await look();
setInterval(() => void look(), 1000);
for (;;) {
  console.log((await call().catch((error) => `failed: ${error.message}`)).trim());
  await delay(100);
}
