// Sends POST requests to each URL over pooled connections, and never retries. Prints every failure,
// and the totals every two seconds, with the longest time between two successful responses.
import { setTimeout as sleep } from 'node:timers/promises';

const LOOPS = 3;
const PAUSE_MS = 50;
// CONNECTION=close opens a connection per request.
const headers = { connection: process.env.CONNECTION ?? 'keep-alive' };

async function post(url) {
  const signal = AbortSignal.timeout(60_000);
  const response = await fetch(url, { method: 'POST', body: 'amount=1', headers, signal });
  const text = (await response.text()).trim();
  if (!response.ok) throw new Error(`${response.status} ${text}`);
  return text;
}

async function call(url) {
  console.log(`${url} waiting for the first response`);
  let last;
  while ((last = await post(url).catch(() => undefined)) === undefined) await sleep(1000);
  let [sent, failed, gapMs, servedAtMs] = [0, 0, 0, performance.now()];
  setInterval(() => {
    console.log(`${url} ${sent} sent, ${failed} failed, gap ${Math.round(gapMs)} ms, last: ${last}`);
    gapMs = 0;
  }, 2000);
  const loop = async () => {
    for (;;) {
      try {
        last = await post(url);
        gapMs = Math.max(gapMs, performance.now() - servedAtMs);
        servedAtMs = performance.now();
      } catch (error) {
        failed++;
        console.log(`${url} FAILED: ${(error.cause ?? error).message}`);
      }
      sent++;
      await sleep(PAUSE_MS);
    }
  };
  await Promise.all(Array.from({ length: LOOPS }, loop));
}

process.on('SIGTERM', () => process.exit());
await Promise.all(process.argv.slice(2).map(call));
