// Sends slow POSTs, which the proxy does not retry, through `rollcall proxy`.
import type { Catalogue } from '../../../support/docker/catalogue.ts';
import { freeAddress } from '../../../support/free-ports.ts';
import { until } from '../../../support/poll.ts';

const CLIENTS = 12;

/** Runs `work` under load. `served` waits until every client has had time for two more requests. */
export async function duringSlowPosts(
  catalogue: Catalogue,
  service: string,
  work: (served: () => Promise<void>) => Promise<void>,
): Promise<{ readonly sent: number; readonly failures: readonly string[] }> {
  const address = await freeAddress();
  using proxy = catalogue.rollcall([
    'proxy',
    `--service=${service}`,
    `--listen=${address}`,
    '--http',
  ]);
  await proxy.until('the proxy', async () => (await fetch(`http://${address}/`)).ok);
  const result = { sent: 0, failures: [] as string[] };
  const done = new AbortController();
  const clients = Array.from({ length: CLIENTS }, async () => {
    while (!done.signal.aborted) {
      const text = await fetch(`http://${address}/cgi-bin/slow`, { method: 'POST', body: 'x' })
        .then((response) => response.text())
        .catch(String);
      result.sent += 1;
      if (text !== 'ok') result.failures.push(`${new Date().toISOString()} ${text}`);
    }
  });
  const served = (): Promise<void> => {
    const wanted = result.sent + 2 * CLIENTS;
    return until('more requests', () => result.sent >= wanted);
  };
  try {
    await served();
    await work(served);
    await served();
  } finally {
    done.abort();
    await Promise.all(clients);
  }
  return result;
}
