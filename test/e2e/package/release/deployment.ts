// The README's first example on the published stack, and the same with Compose's own DNS.
import { expect, onTestFinished } from 'vitest';
import { parse } from 'yaml';
import { commandsOf } from '../../../support/harness/runbook.ts';
import { POLLING } from '../../operations/compose/stack.ts';
import type { Terminal } from './terminal.ts';

const DEPLOYMENTS = 10;
const LEADER_KILLS = 3;

type Totals = readonly [sent: number, failed: number];

const logOf = (user: Terminal): Promise<string> => user.run('docker compose logs shop');

/** Waits for a count that includes every request until now. */
async function nextTotals(user: Terminal): Promise<Totals> {
  const read = async (): Promise<Totals> => {
    const [, sent = 0, failed = 0] =
      [...(await logOf(user)).matchAll(/(\d+) sent, (\d+) failed/g)].at(-1) ?? [];
    return [Number(sent), Number(failed)];
  };
  const before = await read();
  await expect.poll(read, POLLING).not.toEqual(before);
  return read();
}

async function deployRepeatedly(user: Terminal, file: string): Promise<Totals> {
  user.write('compose.yaml', file);
  onTestFinished(async () => void (await user.run('docker compose down --volumes --timeout 1')));
  await user.run(commandsOf('readme', 'start').replace(' -f ', ' '));
  await nextTotals(user);
  let deploy = commandsOf('readme', 'deploy');
  for (let round = 0; round < DEPLOYMENTS; round++) {
    await user.run(deploy);
    deploy = deploy.replaceAll(/blue|green/g, (name) => (name === 'blue' ? 'green' : 'blue'));
  }
  return nextTotals(user);
}

export async function deployWithRollcall(user: Terminal): Promise<string> {
  const [deployed] = await deployRepeatedly(user, commandsOf('readme', 'compose.yaml'));
  expect(await user.run('docker compose ps --all green')).toContain('Exited (0)');
  for (let round = 0; round < LEADER_KILLS; round++) {
    const status = await user.run(
      'docker compose exec -T rollcall-agent rollcall status --wait 60',
    );
    const [, leader] = /^(n\d) +\S+ +leader/m.exec(status) ?? [];
    await user.run(`docker compose kill ${leader}`);
    await nextTotals(user);
    await user.run(
      `docker compose start ${leader}; docker compose exec -T ${leader} rollcall status --wait 60`,
    );
  }
  const [sent] = await nextTotals(user);
  // A broken version must leave the old one running.
  user.write('compose.override.yaml', 'services: {green: {healthcheck: {test: exit 1}}}');
  await expect(user.run(`set +e\n${commandsOf('readme', 'deploy')}`)).rejects.toThrow('unhealthy');
  await nextTotals(user);
  expect(await logOf(user)).not.toContain('FAILED');
  return `0 of ${deployed} requests failed in ${DEPLOYMENTS} deployments, and 0 of ${sent - deployed} in ${LEADER_KILLS} leader kills`;
}

/** Both versions share a network alias, and nginx gets its graceful stop signal at once. */
export async function deployWithoutRollcall(user: Terminal): Promise<string> {
  const { blue, shop } = parse(commandsOf('readme', 'compose.yaml')).services as Record<
    string,
    object
  >;
  const server = {
    ...blue,
    stop_signal: 'SIGQUIT',
    depends_on: [],
    networks: { default: { aliases: ['payment'] } },
  };
  const caller = { ...shop, dns: [], command: 'sh /caller.sh http://payment/' };
  const [sent, failed] = await deployRepeatedly(
    user,
    JSON.stringify({ services: { blue: server, green: server, shop: caller } }),
  );
  expect(failed, 'the caller can detect a failure').toBeGreaterThan(0);
  return `${failed} of ${sent} requests failed in ${DEPLOYMENTS} deployments`;
}
