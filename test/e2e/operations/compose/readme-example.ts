// The README's Compose example, its control with Compose's own DNS, and the log of its caller.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { parse } from 'yaml';
import { commandsOf } from '../../../support/harness/runbook.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { bootHost } from './private-projects.ts';
import { POLLING } from './stack.ts';
import type { Shell, Trial } from './trial.ts';

export interface Example {
  readonly shell: Shell;
  /** Writes the Compose file, and an override file with `services`. */
  readonly define: (file: string, services?: object) => void;
}

export interface Totals {
  readonly sent: number;
  readonly failed: number;
  /** The longest time between two successful responses. */
  readonly gapMs: number;
}

const DEPLOYMENTS = 10;
const RESTARTS = 3;
const LEADER_KILLS = 3;
const NXDOMAIN_SERVER = `dgram.createSocket('udp4').on('message', function (query, { port, address }) {
  query.writeUInt16BE(0x8183, 2);
  this.send(query, port, address);
}).bind(53)`;
const REPORT = /(\S+) (\d+) sent, (\d+) failed, gap (\d+) ms, last: (.*)/g;

const FOLDER = 'examples/deployment';

/** The example runs in `FOLDER`, but a test's project has the checkout or release at ./rollcall. */
const relocated = (text: string): string =>
  text
    .replace(`cd ${FOLDER}\n`, '')
    .replaceAll('../../', './rollcall/')
    .replaceAll('"../', '"./rollcall/examples/');

/** The Compose file from its `include` line on, which other tests replace. */
export function readmeFile(): string {
  const file = readFileSync(join(repositoryRoot(), FOLDER, 'compose.yaml'), 'utf8');
  return relocated(file.slice(file.search(/^include:/m)));
}

/** The same server and caller, without the proxy and the stack. */
function controlFile(): string {
  const { 'payment-app': server, shop } = parse(readmeFile()).services;
  const dns = '10.75.0.253';
  // Docker forwards the name of a stopped container. With no upstream, each lookup would take 5 s.
  const upstream = {
    image: shop.image,
    init: true,
    command: ['node', '-e', NXDOMAIN_SERVER],
    networks: { default: { ipv4_address: dns } },
  };
  return JSON.stringify({
    services: { payment: server, shop: { ...shop, dns }, upstream },
    networks: { default: { ipam: { config: [{ subnet: '10.75.0.0/24' }] } } },
  });
}

/** A README command that deploys the version `tag`. */
export const withTag = (part: string, tag: string): string =>
  relocated(commandsOf('readme', part)).replace(/^TAG=\w+/, `TAG=${tag}`);

export const failuresOf = ({ sent, failed }: Totals): string => `${failed} of ${sent} failed`;

/** The reports of one container of examples/compose/caller.mjs. */
export class Caller {
  readonly #shell: Shell;
  readonly #service: string;
  #container: string | undefined;
  #counted = 0;

  constructor(shell: Shell, service = 'shop') {
    this.#shell = shell;
    this.#service = service;
  }

  /** Waits until the version `tag` responds. Returns the totals since the previous call. */
  async until(tag: string): Promise<Totals> {
    let reports = await this.#reports();
    // The next report may have been printed already.
    const needed = reports.length + 2;
    const isServed = async (): Promise<boolean> => {
      reports = await this.#reports();
      const [previous, last] = reports.slice(-2);
      const isStable = last?.failed === previous?.failed && last?.sent !== previous?.sent;
      return reports.length >= needed && isStable && last?.response === tag;
    };
    await expect.poll(isServed, { ...POLLING, message: `responses of ${tag}` }).toBe(true);
    const [before, last] = [reports[this.#counted - 1], reports.at(-1)];
    const gapMs = Math.max(...reports.slice(this.#counted).map((one) => one.gapMs));
    this.#counted = reports.length;
    const added = (key: keyof Totals): number => (last?.[key] ?? 0) - (before?.[key] ?? 0);
    return { sent: added('sent'), failed: added('failed'), gapMs };
  }

  async #reports(): Promise<readonly (Totals & { readonly response: string | undefined })[]> {
    this.#container ??= (await this.#shell(`docker compose ps -q ${this.#service}`)).trim();
    const log = await this.#shell(`docker logs ${this.#container} | grep -v FAILED || true`);
    return Array.from(log.matchAll(REPORT), ([, , sent, failed, gapMs, response]) => ({
      sent: Number(sent),
      failed: Number(failed),
      gapMs: Number(gapMs),
      response,
    }));
  }
}

export async function startExample(
  { shell, define }: Example,
  file: string,
  services?: object,
): Promise<Caller> {
  define(file, services);
  await shell(relocated(commandsOf('readme', 'start')).replace(' -f ', ' '));
  const caller = new Caller(shell);
  await caller.until('v1');
  return caller;
}

/** Each version serves before the next one is deployed. */
async function repeat(
  caller: Caller,
  times: number,
  change: (tag: string) => Promise<string>,
): Promise<Totals> {
  let sum: Totals = { sent: 0, failed: 0, gapMs: 0 };
  for (let round = 0; round < times; round++) {
    const { sent, failed, gapMs } = await caller.until(await change(`v${round + 2}`));
    sum = { sent: sum.sent + sent, failed: sum.failed + failed, gapMs: Math.max(sum.gapMs, gapMs) };
  }
  return sum;
}

const deployRepeatedly = (shell: Shell, caller: Caller): Promise<Totals> =>
  repeat(caller, DEPLOYMENTS, (tag) => shell(withTag('deploy', tag)).then(() => tag));

export async function deployWithRollcall(example: Example): Promise<string> {
  const { shell } = example;
  const caller = await startExample(example, readmeFile());
  const deployments = await deployRepeatedly(shell, caller);
  await shell(withTag('deploy without a pause', 'last'));
  const script = await caller.until('last');
  const restarts = await repeat(caller, RESTARTS, () =>
    shell('docker compose restart payment-app').then(() => 'last'),
  );
  const kills = await repeat(caller, LEADER_KILLS, async () => {
    const status = await shell('docker compose exec -T rollcall-agent rollcall status --wait 60');
    const [, leader] = /^(n\d) +\S+ +leader/m.exec(status) ?? [];
    await shell(`docker compose kill ${leader}
      docker compose exec -T rollcall-agent rollcall instances payment --healthy --wait 60s
      docker compose start ${leader}; docker compose exec -T ${leader} rollcall status --wait 60`);
    return 'last';
  });
  const summary = [
    `${DEPLOYMENTS} deployments: ${failuresOf(deployments)}, longest gap ${deployments.gapMs} ms`,
    `deploy.sh: ${failuresOf(script)}, longest gap ${script.gapMs} ms`,
    `${RESTARTS} restarts: ${failuresOf(restarts)}, longest gap ${restarts.gapMs} ms`,
    `${LEADER_KILLS} leader kills: ${failuresOf(kills)}`,
  ].join('; ');
  expect(await shell('docker compose logs shop | grep FAILED || true'), summary).toBe('');
  return summary;
}

async function deployWithoutRollcall(example: Example): Promise<string> {
  const totals = await deployRepeatedly(example.shell, await startExample(example, controlFile()));
  expect(totals.failed, 'the caller can detect a failure').toBeGreaterThan(0);
  return `${DEPLOYMENTS} deployments: ${failuresOf(totals)}, longest gap ${totals.gapMs} ms`;
}

export async function measureReadme(trial: Trial): Promise<void> {
  const { projectOf } = await bootHost(trial);
  const [control, example] = [projectOf('control'), projectOf('demo')];
  trial.print(`Compose's own DNS: ${await deployWithoutRollcall(control)}`);
  await control.shell('docker compose down');
  trial.print(`Rollcall: ${await deployWithRollcall(example)}`);
}
