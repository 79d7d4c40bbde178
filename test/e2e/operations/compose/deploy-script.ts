// cluster/deploy.sh on the README's example with one node. No case may fail a request.
import { expect } from 'vitest';
import { oneNodeFile } from './adoption-variants.ts';
import { bootHost, type PrivateProject } from './private-projects.ts';
import { failuresOf, startExample, withTag } from './readme-example.ts';
import type { Trial } from './trial.ts';

const SCRIPT = 'rollcall/cluster/deploy.sh';
const WRONG_PORT = { labels: { 'rollcall.port': '8080' } };
const CRASH = { command: ['node', '-e', 'throw Error("no" + " database")'] };
const INVALID = { labels: { 'rollcall.restart-timeout': 'soon' } };
/** Only a case that can end no sooner has a short timeout. */
const REJECTED: readonly (readonly [change: object, error: RegExp, seconds?: number])[] = [
  [WRONG_PORT, /not healthy after 35 s.*refused/s, 35],
  [
    { healthcheck: { test: 'echo no cache; exit 1', interval: '1s' } },
    /HEALTHCHECK: no cache.*not healthy after 5 s/s,
    5,
  ],
  [CRASH, /no database.*has exited/s],
  [{ ...CRASH, restart: 'always' }, /no database.*has exited/s],
  [{ command: ['/missing'], init: false }, /missing/],
  [INVALID, /rollcall.restart-timeout: invalid duration/, 5],
  [{ labels: { 'rollcall.service': '' } }, /has no label rollcall.service/],
  [{ labels: { 'rollcall.service': 'paymnet' } }, /leave default\/payment without instances/],
  [{ container_name: 'payment' }, /has a container_name/],
  [{ ports: ['127.0.0.1:8080:80'] }, /has a fixed published port/],
  [{ network_mode: 'host' }, /has a network_mode/],
  // Only one of the two containers can create the directory.
  [
    {
      scale: 2,
      volumes: ['./shared:/shared'],
      command: [
        'node',
        '-e',
        'fs.mkdirSync("/shared/a"); http.createServer((_, r) => r.end("half")).listen(80)',
      ],
    },
    /EEXIST.*has exited/s,
  ],
];

const containersOf = ({ shell }: PrivateProject): Promise<string> =>
  shell('docker compose ps --all --quiet payment-app | sort');

/** Expects exit code 1, the error, and the same containers as before. */
async function expectRejected(project: PrivateProject, command: string, error: RegExp) {
  const before = await containersOf(project);
  const output = await project.shell(`export TAG=bad; { ${command}; } 2>&1 || echo "exit $?"`);
  expect(output).toMatch(error);
  expect(output).toMatch(/exit 1\n$/);
  expect(await containersOf(project), output).toBe(before);
}

export async function checkDeployScript(trial: Trial): Promise<void> {
  const project = (await bootHost(trial)).projectOf('demo');
  const { shell, define } = project;
  const file = oneNodeFile();
  const caller = await startExample(project, file);
  for (const [change, error, seconds = 600] of REJECTED) {
    define(file, { 'payment-app': change });
    await expectRejected(project, `${SCRIPT} payment-app ${seconds}`, error);
  }
  define(file, { 'payment-app': WRONG_PORT });
  // Like Ctrl-C, `timeout` signals the process group. The first signal precedes any change.
  for (const delay of [0.2, 1, 5]) {
    const command = `timeout --preserve-status -s INT ${delay} ${SCRIPT} payment-app 600`;
    await expectRejected(project, command, /./);
  }
  define(file);
  await expectRejected(project, `${SCRIPT} payment`, /payment is a proxy/);
  await shell('docker compose stop rollcall-agent');
  await expectRejected(project, `${SCRIPT} payment-app`, /rollcall-agent is not running/);
  await shell('docker compose start rollcall-agent');
  trial.print(`rejected deployments: ${failuresOf(await caller.until('v1'))}`);

  for (const [round, replicas] of [1, 1, 3, 3, 1].entries()) {
    const tag = `v${round + 2}`;
    define(file, { 'payment-app': { deploy: { replicas }, ports: ['127.0.0.1::80'] } });
    await shell(withTag('deploy without a pause', tag));
    const deployed = await containersOf(project);
    expect(deployed.match(/\w+/g)).toHaveLength(replicas);
    await shell(withTag('deploy', tag));
    expect(await containersOf(project), 'after a plain up').toBe(deployed);
    const totals = await caller.until(tag);
    trial.print(`${replicas} replicas: ${failuresOf(totals)}, longest gap ${totals.gapMs} ms`);
  }
  expect(await shell('docker compose logs shop | grep FAILED || true')).toBe('');

  await shell('docker compose rm --stop --force payment-app');
  define(file, { 'payment-app': WRONG_PORT });
  await expectRejected(project, `${SCRIPT} payment-app 5`, /not healthy after 5 s/);
  define(file);
  await shell(`TAG=first ${SCRIPT} payment-app`);
  await caller.until('first');
  await shell(`docker compose stop payment-app; TAG=second ${SCRIPT} payment-app`);
  await caller.until('second');
  expect((await containersOf(project)).match(/\w+/g)).toHaveLength(1);
}
