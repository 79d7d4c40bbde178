// Two converted projects on one host, with one node, TLS and tokens, and the upgrade of a stack of 0.7.0.
import { expect } from 'vitest';
import { parse } from 'yaml';
import { commandsOf } from '../../../support/harness/runbook.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { containerCommands } from './first-start.ts';
import { images } from './images.ts';
import { bootHost } from './private-projects.ts';
import { failuresOf, readmeFile, startExample, withTag } from './readme-example.ts';
import { POLLING } from './stack.ts';
import type { Trial } from './trial.ts';
import { buildBefore } from './upgrade.ts';

const UP = 'docker compose up -d';
/** 0.7.0, whose files were at the top level. */
const RELEASE = 'e60c0173';
const READY = 'docker compose exec -T n1 rollcall status --wait 60';

export const oneNodeFile = (): string =>
  readmeFile().replace(/^include:.*/, commandsOf('compose', 'one node'));

/** Both have the same service names. Each configures its default network. */
export async function runTwoProjects(trial: Trial): Promise<void> {
  const { projectOf } = await bootHost(trial);
  const [plain, secured] = [projectOf('plain'), projectOf('secured')];
  const subnet = 'networks: {default: {ipam: {config: [{subnet: 10.75.0.0/24}]}}}';
  const published = parse(commandsOf('compose', 'console')).services;
  const plainCaller = await startExample(plain, `${oneNodeFile()}\n${subnet}`, published);
  expect(await plain.shell('docker compose port n1 7402')).toBe('127.0.0.1:7402\n');
  expect(await plain.shell('docker compose ps --services')).not.toContain('n2');

  const caller = await startExample(
    secured,
    `${readmeFile()}\nnetworks: {default: {name: shopnet}}`,
  );
  await secured.shell(`${containerCommands('create certificates')}
    ${containerCommands('chown the keys, as root')}
    ${commandsOf('compose', 'enable TLS')}; ${READY}
    ${commandsOf('compose', 'enable access control')}`);
  await caller.until('v1');
  const inProxy = (unset: string): Promise<string> =>
    secured.shell(`docker compose exec -T payment bash -c 'unset ${unset}; rollcall instances'`);
  await expect(inProxy('${!ROLLCALL_TLS_@}')).rejects.toThrow('speaks TLS');
  await expect(inProxy('ROLLCALL_TOKEN')).rejects.toThrow('token');

  for (const [name, { shell }, own] of [
    ['TLS and tokens', secured, caller],
    ['one node', plain, plainCaller],
  ] as const) {
    const tag = name.replaceAll(' ', '-');
    for (const [part, command] of [
      ['up', withTag('deploy', `${tag}-up`)],
      ['script', withTag('deploy without a pause', `${tag}-script`)],
      ['script', `${UP} --no-deps --force-recreate n1 rollcall-agent; ${READY}`],
    ] as const) {
      await shell(command);
      const totals = await own.until(`${tag}-${part}`);
      trial.print(`${name}, ${command}: ${failuresOf(totals)}`);
      expect.soft(totals.failed, command).toBe(0);
    }
    expect((await shell(commandsOf('compose', 'list'))).match(/^payment /gm)).toHaveLength(1);
  }
  expect(await plain.shell('docker compose logs shop rollcall-agent')).not.toMatch(
    /TLS-and|secured/,
  );
}

const paths = (names: string): string[] =>
  names.split(' ').map((name) => `rollcall/cluster/compose/${name}.yml`);

/** Follows the required action of the changelog. */
export async function upgradeReleasedStack(trial: Trial): Promise<void> {
  const { cluster, print } = trial;
  if ((await buildBefore(trial, RELEASE)) !== images.before) return;
  const { host, projectOf } = await bootHost(trial);
  await cluster.run(`docker save ${images.before} | docker -H ${host.url} load`);
  const unpack = `rm rollcall; mkdir rollcall
    git -C '${repositoryRoot()}' archive ${RELEASE} 'docker-compose.*' cluster | tar -xC rollcall`;
  const update = `rm -r rollcall; ln -s '${repositoryRoot()}' rollcall`;
  for (const [name, old, now] of [
    ['three', 'stack', 'stack'],
    ['one', 'single', 'stack dns single'],
    ['separate', 'stack', 'stack dns'],
  ] as const) {
    const { shell, define } = projectOf(name);
    const composeOf = (path: readonly string[]): string => {
      define(JSON.stringify({ include: [{ path }] }));
      return `docker compose ${name === 'separate' ? path.map((one) => `-f ${one}`).join(' ') : ''}`;
    };
    const before = composeOf([`rollcall/docker-compose.${old}.yml`]);
    await shell(`${unpack}; export ROLLCALL_IMAGE=${images.before}
      ${before} up -d; ${before} exec -T n1 rollcall status --wait 60
      ${before} exec -T n1 rollcall register --service kept --host 127.0.0.1 --port 1 --permanent
      ${before} down; ${update}`);
    const after = composeOf(paths(now));
    await shell(`${after} up -d`);
    await expect
      .poll(() => shell(`${after} exec -T n1 rollcall services`), POLLING)
      .toContain('kept');
    await shell(`${after} down`);
    print(`${name}: docker-compose.${old}.yml of 0.7.0 has kept its data as ${now}`);
  }
}
