// The production deployment on hosts with systemd and without Node, over its first years.
import { Resolver } from 'node:dns/promises';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { aroundAll, beforeEach, expect } from 'vitest';
import { whyNoProgram } from '../../../support/harness/environments/command.ts';
import { commandsOf } from '../../../support/harness/runbook.ts';
import { print } from '../../../support/print.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { scenario, stopAtFirstFailure } from '../../../support/scenario.ts';
import { isIsolated } from '../../interop/tools/namespaces.ts';
import { cgroupMount, HOSTS, Hosts } from './hosts.ts';

const whySkipped =
  isIsolated && cgroupMount() !== undefined
    ? ['systemd-analyze', 'faketime'].map(whyNoProgram).find(Boolean)
    : 'containers need root, namespaces and a writable cgroup2 hierarchy';
let hosts: Hosts;

aroundAll(async (runScenarios) => {
  if (whySkipped !== undefined) return runScenarios();
  await using booted = new Hosts();
  hosts = booted;
  await hosts.boot();
  await runScenarios();
});
beforeEach(({ skip, onTestFailed }) => {
  skip(whySkipped !== undefined, whySkipped);
  onTestFailed(async () => print(await hosts.on(1, 'journalctl -n 40 -o cat')));
});
stopAtFirstFailure();

const step = (part: string): Promise<string> => hosts.run(commandsOf('production', part));
const eventually = <T>(read: () => Promise<T>) =>
  expect.poll(read, { timeout: 100_000, interval: 500 });
const readiness = (): Promise<readonly number[]> =>
  Promise.all(HOSTS.map(async (host) => (await fetch(`http://10.0.0.${host}:7403/readyz`)).status));
const failure = (text: string | RegExp) => ({ code: 1, stderr: expect.stringMatching(text) });

async function exposure(unit: string): Promise<string> {
  const report = await hosts.on(1, `systemd-analyze security ${unit}`);
  const score = Number(/Overall exposure level.*: ([\d.]+)/.exec(report)?.[1]);
  expect(score).toBeLessThan(3);
  return `exposure ${score}`;
}

scenario('installation', async () => {
  await step('install the program');
  await hosts.on(1, '! node --version');
  await step('create the cluster');
  return exposure('rollcall');
});

scenario('sandbox', async () => {
  await step('admit resolvers');
  await hosts.run(
    'rollcall register --service web --host 10.0.0.2 --port 7403 --permanent --check http:7403/healthz',
  );
  const resolver = new Resolver();
  resolver.setServers(['10.0.0.1:7453']);
  await eventually(() => resolver.resolve4('web.default.svc.cluster.local')).toEqual(['10.0.0.2']);
  await eventually(() => hosts.on(1, 'ls /var/lib/rollcall-backups')).toMatch(/\.backup$/m);
  await hosts.on(1, 'systemctl reload rollcall');
  return 'checks, DNS, backups and reloads work';
});

scenario("commands on a node's host", async () => {
  expect(await hosts.on(1, 'rollcall status')).toContain('10.0.0.1:7400');
  await hosts.on(1, commandsOf('access', 'replace a lost token'));
  await hosts.run(
    'ssh root@10.0.0.1 "cat new-admin.token" >"$ROLLCALL_TOKEN"; rollcall token list',
  );
  return 'status, and a lost token';
});

scenario('agent', async () => {
  const page = readFileSync(join(repositoryRoot(), 'docs/guides/services.md'), 'utf8');
  const unit = /```ini\n([^]*?)```/
    .exec(page)?.[1]
    ?.replace('rollcall.internal:7400', '10.0.0.1:7400');
  await hosts.on(
    1,
    `install -m 644 /etc/rollcall/ca.crt /etc/rollcall-ca.crt
    install -m 600 new-admin.token /etc/rollcall-agent.token
    echo '${unit?.replace('rollcall.d', '$& --enable-command-checks')}' >/etc/systemd/system/agent.service`,
  );
  await expect(hosts.on(1, 'systemctl start agent')).rejects.toMatchObject(failure('failed'));
  await hosts.on(
    1,
    `systemctl stop agent; systemctl reset-failed; mkdir /etc/rollcall.d
    echo '{service_name: db, port: 1, checks: [{command: "true", interval: 1s}]}' >/etc/rollcall.d/db.yaml
    systemctl start agent`,
  );
  await eventually(() => hosts.run('rollcall instances db')).toMatch(/\bhealthy/);
  return exposure('agent');
});

scenario('one active instance', async () => {
  const page = readFileSync(join(repositoryRoot(), 'docs/guides/one-active-instance.md'), 'utf8');
  const unit = /```ini\n([^]*?)```/
    .exec(page)?.[1]
    ?.replace('User=billing\n', '')
    .replace(
      'rollcall.internal:7400',
      '10.0.0.1:7400 ROLLCALL_TLS_CA=/etc/rollcall-ca.crt ROLLCALL_TOKEN=/etc/rollcall-agent.token',
    )
    .replace('/usr/local/bin/billing', '/bin/sh -c "setsid -f sleep 700; exec sleep 600"');
  await hosts.on(
    1,
    `echo '${unit}' >/etc/systemd/system/billing.service
    systemd-analyze verify billing.service && systemctl start billing`,
  );
  const pidOf = async (command: string): Promise<string> =>
    /\d+/.exec(await hosts.on(1, `systemctl status billing | grep '[0-9] ${command}'`))?.[0] ?? '';
  await eventually(() => hosts.on(1, 'systemctl status billing')).toMatch(/\d sleep 700/);
  const [daemon, watchdog] = [await pidOf('sleep 700'), await pidOf('lease-watchdog')];
  const run = '$(systemctl show --property MainPID --value billing)';
  // A stopped `run` cannot replace its watchdog.
  await hosts.on(1, `run=${run}; kill -STOP $run; kill -KILL ${watchdog} $run`);
  await eventually(() => hosts.on(1, `test -d /proc/${daemon} || echo gone`)).toContain('gone');
  await hosts.on(1, 'systemctl stop billing');
  return 'a daemon ends although run and its watchdog are killed';
});

scenario('late clock', async () => {
  hosts.setDay(-1);
  await hosts.on(1, 'systemctl restart --no-block rollcall agent');
  await eventually(() => hosts.on(1, 'journalctl -u rollcall')).toContain('waiting_for_clock');
  await eventually(() => hosts.on(1, 'journalctl -u agent')).toContain('check the system clock');
  hosts.setDay(0);
  await eventually(() => hosts.on(1, 'systemctl is-active rollcall agent')).toBe(
    'active\nactive\n',
  );
  await eventually(readiness).toEqual([200, 200, 200]);
  return 'the node and the agent start once the clock is set';
});

scenario('renewal', async () => {
  expect(await step('renew the certificates')).not.toContain('renewed');
  const strict = 'sed -i /^ReadWritePaths/d /etc/rollcall/rollcall.service';
  await hosts.on(1, `${strict} && systemctl daemon-reload && systemctl restart rollcall`);
  hosts.setDay(353);
  await eventually(() => hosts.run('rollcall status 2>&1 | grep -c "node expires"')).toBe('3\n');
  await expect(step('renew the certificates')).rejects.toMatchObject(
    failure(/^n1: .*read-only.*\n.*incomplete: n1$/m),
  );
  await step('upgrade a node');
  await step('restart a node');
  await hosts.run(commandsOf('restart', 'wait for the node'));
  const output = await step('renew the certificates');
  expect(output).toMatch(/n1: renewed.*\nn2: unchanged/);
  hosts.setDay(366);
  // The peers' connections from before the renewal end with the old certificates.
  await eventually(() => hosts.on(2, 'journalctl -u rollcall')).toContain(
    'certificate has expired',
  );
  await step('connect a service');
  await eventually(readiness).toEqual([200, 200, 200]);
  return output;
});

scenario('expiry', async () => {
  const client = 'systemd-run -E ROLLCALL_TOKEN=/etc/rollcall-agent.token';
  await hosts.on(
    1,
    `${client} -u proxy rollcall proxy --listen 127.0.0.1:8000 --service web
    ${client} -u keep rollcall register --service job --host 10.0.0.1 --port 1 --keep`,
  );
  await eventually(() => hosts.run('rollcall instances job')).toContain('10.0.0.1:1');
  await eventually(() => hosts.run('ss -ltn')).toContain('127.0.0.1:8000');
  hosts.setDay(353 + 366);
  await eventually(readiness).toEqual([503, 503, 503]);
  for (const unit of ['proxy', 'keep'])
    await eventually(() => hosts.on(1, `journalctl -u ${unit}`)).toMatch(/certificate .*expired/);
  await expect(hosts.run('rollcall status')).rejects.toThrow('rollcall certs renew');
  for (const host of [2, 3])
    await expect(hosts.on(host, 'systemctl restart rollcall')).rejects.toMatchObject(
      failure('failed'),
    );
  await expect(step('renew the certificates')).rejects.toMatchObject(failure(/has expired.*--ssh/));
  await hosts.run(
    `ssh root@10.0.0.3 'cat >/etc/rollcall/n3.crt && sh /etc/rollcall/install.sh' <rollcall-cluster/certs/n3.crt`,
  );
  await hosts.on(3, 'systemctl is-active rollcall');
  const output = await step('recover from expiry');
  expect(await hosts.run('rollcall status --wait 60; rollcall services')).toContain('web');
  await eventually(readiness).toEqual([200, 200, 200]);
  await hosts.run('rollcall certs renew --force');
  return output;
});
