// The console under a path prefix of HAProxy, which balances over all nodes. The proxy's origin is
// not in --http-origins, so the browser cannot use a node directly.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import { defined } from '../../../../../src/shared/lib/assert.ts';
import { freePorts } from '../../../../support/free-ports.ts';
import { pollUntil } from '../../../../support/poll.ts';
import type { ProcessNode } from '../../../../support/process-cluster.ts';
import type { ConsoleFixture } from '../console-fixture.ts';
import type { UseCase } from '../use-case.ts';
import { names, reads, sees } from '../visibility.ts';

const PREFIX = '/ops/rollcall';

const configOf = (address: string, nodes: readonly string[]): string => `
listen console
  mode http
  bind ${address}
  timeout connect 1s
  timeout client 1m
  timeout server 1m
  option redispatch 1
  balance random(1)
  http-request deny unless { path_beg ${PREFIX}/ }
  http-request replace-path ${PREFIX}(/.*) \\1
  option httpchk GET /readyz
${nodes.map((node, at) => `  server n${at + 1} ${node} check inter 500ms fall 1 rise 1`).join('\n')}
`;

/** The node that serves the page's stream, which is the only watch. */
async function streamingNode(env: ConsoleFixture): Promise<ProcessNode> {
  let found: readonly ProcessNode[] = [];
  const isUnique = async (): Promise<boolean> => {
    const statuses = await Promise.all(
      env.addresses.map((at) => env.call('GET', '/cluster', undefined, at)),
    );
    found = env.cluster.nodes.filter(
      (_, at) => Number((statuses[at] as { readonly watches: string }).watches) > 0,
    );
    return found.length === 1;
  };
  await pollUntil(isUnique, { what: 'one node to have a watch', timeoutMs: 30_000 });
  return defined(found[0], 'a node has the watch');
}

async function failOver(env: ConsoleFixture, page: Page): Promise<void> {
  const node = await streamingNode(env);
  await node.kill();
  try {
    await env.cluster.waitForLeader();
    await env.register(
      [{ service_name: 'relay', instance_id: 'relay-2', port: 2 }],
      env.alive()[0],
    );
    await reads(names(page), /^relay-1 \| relay-2$/);
    await page.getByRole('link', { name: 'relay-2' }).first().click();
    await page.getByRole('button', { name: 'Deregister' }).click();
    await page.getByRole('dialog').getByRole('button', { name: 'Deregister' }).click();
    await page.locator('.title .mark.gone').waitFor();
  } finally {
    node.start();
    await env.untilAllServe();
  }
}

export const reverseProxy: UseCase = {
  name: 'behind a reverse proxy',
  async run(env) {
    await env.register([{ service_name: 'relay', instance_id: 'relay-1', port: 1 }]);
    using directory = mkdtempDisposableSync(join(tmpdir(), 'rollcall-haproxy-'));
    const address = `127.0.0.1:${(await freePorts(1))[0]}`;
    const file = join(directory.path, 'haproxy.cfg');
    writeFileSync(file, configOf(address, env.addresses));
    using proxy = spawn('haproxy', ['-db', '-q', '-f', file], {
      stdio: ['ignore', 'ignore', 'inherit'],
    });
    await once(proxy, 'spawn');
    const at = `${address}${PREFIX}`;
    await pollUntil(async () => (await fetch(`http://${at}/readyz`)).ok, {
      what: 'HAProxy',
      timeoutMs: 30_000,
    });
    await using page = await env.open('#/services/relay', { at });
    await sees(page, 'xds:///relay');
    // The page names no node once it has had responses from two.
    await page.getByText('live', { exact: true }).waitFor({ timeout: 90_000 });
    await failOver(env, page);
    return 'the page follows the proxy to another node, and writes through it';
  },
};
