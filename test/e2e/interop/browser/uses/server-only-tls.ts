// The console over server-only TLS, with the commands that `rollcall dev` prints. The browser trusts
// the cluster's CA through its certificate database, as it would for a user.
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { chromium } from 'playwright-core';
import { defined } from '../../../../../src/shared/lib/assert.ts';
import { freeBasePort } from '../../../../support/free-ports.ts';
import { findBrowser, quiet } from '../../../../support/harness/report/browser.ts';
import { commandsOf, runCommands } from '../../../../support/harness/runbook.ts';
import { pollUntil } from '../../../../support/poll.ts';
import { repositoryRoot } from '../../../../support/repository-root.ts';
import type { UseCase } from '../use-case.ts';
import { sees } from '../visibility.ts';

const found = (pattern: RegExp, text: string): string =>
  defined(pattern.exec(text)?.[1], `the output matches ${pattern}`);

async function useConsole(output: string, home: string): Promise<void> {
  mkdirSync(join(home, '.pki', 'nssdb'), { recursive: true });
  const trust = commandsOf('browser', 'trust the CA').replace(
    'ca.crt',
    found(/import (\S+)/, output),
  );
  await runCommands(trust, [], { environment: { HOME: home } });
  const env = { ...process.env, HOME: home };
  const executablePath = defined(findBrowser(), 'there is a browser');
  await using browser = await chromium.launch({ executablePath, args: quiet, env });
  const page = await browser.newPage();
  const url = found(/^Web console: (\S+)/m, output);
  await page.goto(url);
  await sees(page, /cannot check tokens yet, so it requires a client certificate/);

  const variables = found(/^ {2}(export .*)$/m, output);
  const register = found(/^ {2}(.* register .*)$/m, output).replace('--keep', '--ttl-ms 600000');
  const bootstrap = found(/sign in with: (.*)$/m, output);
  const printed = await runCommands([variables, bootstrap, register].join('\n'), []);
  await page.goto(url);
  await page.getByLabel('Token').fill(found(/^(rct_\S+)$/m, printed));
  await page.getByRole('button', { name: 'Sign in' }).click();
  await sees(page, '1 service, 1 instance');

  // A stopped process keeps its port, so the page cannot simply reconnect to a restarted node.
  const pid = Number(found(/^n1 .* pid (\d+)/m, output));
  process.kill(pid, 'SIGSTOP');
  try {
    const token = `export ROLLCALL_TOKEN=${found(/^(rct_\S+)$/m, printed)}`;
    await runCommands([variables, token, register.replace('payment', 'cart')].join('\n'), []);
    await page.getByText('2 services, 2 instances').waitFor({ timeout: 90_000 });
  } finally {
    process.kill(pid, 'SIGCONT');
  }
  await page.getByRole('link', { name: 'Cluster', exact: true }).click();
  await sees(page, 'Certificate expires');
  await page
    .getByRole('cell', { name: /^[\d-]{10} [\d:]{5} UTC$/ })
    .first()
    .waitFor();
}

async function run(): Promise<string> {
  const hasCertutil = await promisify(execFile)('which', ['certutil']).then(Boolean, () => false);
  if (!hasCertutil) throw new Error('certutil is not installed (Debian: libnss3-tools)');
  const home = mkdtempSync(join(tmpdir(), 'rollcall-browser-'));
  const main = join(repositoryRoot(), 'dist', 'cli', 'main.js');
  const flags = [`--base-port=${await freeBasePort()}`, `--data-dir=${join(home, 'dev')}`];
  const dev = spawn(process.execPath, [main, 'dev', '--tls-client-auth', 'token', ...flags]);
  const exited = once(dev, 'exit');
  let output = '';
  dev.stdout.on('data', (bytes: Buffer) => (output += bytes.toString()));
  try {
    await pollUntil(() => output.includes('DNS: '), { what: 'the cluster', timeoutMs: 60_000 });
    await useConsole(output, home);
    return 'signed in over TLS without a certificate, and failed over to another node';
  } finally {
    dev.kill();
    await exited;
    rmSync(home, { recursive: true, force: true, maxRetries: 10 });
  }
}

export const serverOnlyTls: UseCase = { name: 'server-only TLS', run };
