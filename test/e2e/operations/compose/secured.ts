// Tests containers with certificates, using the commands of docs/operations/compose.md. The
// nodes use TLS with each other, the host, Docker's health checks and the demo services, and reject
// all other clients.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'vitest';
import { setClientCert } from '../../../support/client-credentials.ts';
import { containerCommands, untilHealthy } from './first-start.ts';
import type { Shell, Trial } from './trial.ts';

/** The documented directory is inside the checkout, so substitute another. */
const inFolder = (folder: string, commands: string): string =>
  `export ROLLCALL_CERTS='${folder}'\n${commands}`
    .replaceAll(/^rollcall certs .*$/gm, (line) => `${line} --dir '${folder}'`)
    .replaceAll('certs/', `${folder}/`);

/** `next` continues on the secured cluster, with a shell that has the certificates. */
export async function runSecured(
  { cluster, print }: Trial,
  next?: (shell: Shell) => Promise<void>,
): Promise<void> {
  const scratch = mkdtempSync(join(tmpdir(), 'rollcall-certs-'));
  const certs = join(scratch, 'certs');
  const run = (part: string): Promise<string> =>
    cluster.run(inFolder(certs, containerCommands(part)));
  try {
    await run('create certificates');
    await run('chown the keys, as root');
    // `status --wait` returns once two nodes are up.
    await expect
      .poll(() => run('start with TLS'), { timeout: 120_000, interval: 1000 })
      .toMatch(/(?:^n[123] .*(?:leader|follower).*\n){3}/m);
    setClientCert(certs, 'client');
    await untilHealthy(cluster);
    const plain = await cluster.run('unset ${!ROLLCALL_TLS_@}; ! rollcall services 2>&1');
    if (!plain.includes('speaks TLS')) throw new Error(`a client without TLS got: ${plain}`);
    const consul = await fetch('http://127.0.0.1:7403/v1/catalog/services');
    if (consul.ok) throw new Error('the Consul API served a client without TLS');
    print('secured: three healthy nodes that reject clients without a certificate');
    await next?.((commands) => cluster.run(inFolder(certs, commands)));
  } finally {
    setClientCert(undefined);
    rmSync(scratch, { recursive: true });
  }
}
