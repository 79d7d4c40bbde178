// Runs docs/operations/production.md on loopback addresses. Stand-ins for ssh and systemd give each
// host its own directory and start the unit's command.
import { randomInt } from 'node:crypto';
import { Resolver } from 'node:dns/promises';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { tempDir } from '../support/disposable.ts';
import { commandsOf, runCommands } from '../support/harness/runbook.ts';
import { pollUntil } from '../support/poll.ts';
import { repositoryRoot } from '../support/repository-root.ts';
import { runAt } from '../unit/programs/cli/live-cli.ts';

const STAND_INS = {
  rollcall: `exec '${process.execPath}' '${repositoryRoot()}/dist/cli/rollcall.cjs' "$@"`,
  ssh: `root=$PWD/\${1#root@}; mkdir -p "$root/etc"
    kept=(PATH="$PATH" ROLLCALL_CHECK_TARGETS="$ROLLCALL_CHECK_TARGETS" RES_OPTIONS="$RES_OPTIONS")
    exec env -i "\${kept[@]}" ROOT="$root" bash -c "\${2//\\/etc/$root/etc}"`,
  sh: `sed -Ei "s# /(etc|var)/# $ROOT/\\1/#" "$ROOT"/etc/rollcall/{install.sh,rollcall.*}
    exec /bin/sh "$@"`,
  runuser: 'shift 3; exec "$@"',
  useradd: '',
  chown: '',
  systemctl: `if [[ -f $ROOT/pid ]]; then
      [[ $1 == restart ]] || exit 0
      pid=$(<"$ROOT/pid"); kill "$pid"; flock "$ROOT/running" true
    fi
    exec 9>"$ROOT/running"; flock 9
    $(sed -n 's/^ExecStart=//p' "$ROOT/etc/rollcall/rollcall.service") >"$ROOT/log" 2>&1 </dev/null & echo $! >"$ROOT/pid"`,
};

// The procedures run dozens of commands in one test, which takes minutes on a slow host.
vi.setConfig({ testTimeout: 600_000 });

/** Runs a command as if that many days ago. The systemd suite moves the nodes' clocks instead. */
const daysAgo = (days: number): string =>
  `NODE_OPTIONS='--import=data:text/javascript,Date.now=(now=>()=>now()-${days}*864e5)(Date.now)'`;

const until = (what: string, condition: () => Promise<boolean>): Promise<void> =>
  pollUntil(condition, { what, everyMs: 250 });

test('the setup leads to a secure cluster, which survives expiry, a replacement and a restore', async () => {
  const temp = tempDir('production');
  const network = `127.${randomInt(1, 64)}.${randomInt(256)}.`;
  const kill = (host: number): void => {
    const file = join(temp.path, network + host, 'pid');
    if (existsSync(file)) process.kill(Number(readFileSync(file)), 'SIGKILL');
    rmSync(file, { force: true });
  };
  onTestFinished(() => {
    for (const host of [1, 2, 3, 4]) kill(host);
    temp[Symbol.dispose]();
  });
  const bin = join(temp.path, 'bin');
  mkdirSync(bin);
  for (const [name, body] of Object.entries(STAND_INS))
    writeFileSync(join(bin, name), `#!/bin/bash\n${body}\n`, { mode: 0o755 });
  const environment = { PATH: `${bin}:${process.env['PATH']}` };
  const run = (commands: string): Promise<string> =>
    runCommands(`cd ${temp.path}\n${commands.replaceAll('10.0.0.', network)}`, [], { environment });
  const asOperator = (commands: string) => run(`. rollcall-cluster/operator.env\n${commands}`);
  const anonymous =
    'rollcall services --endpoints 10.0.0.1:7400 --tls-ca rollcall-cluster/certs/ca.crt';

  const [start = '', secure = ''] = commandsOf('production', 'create the cluster').split(
    /^(?=\. )/m,
  );
  expect(await run(`${daysAgo(353)} ${start}`)).toContain('The certificates expire at');
  await asOperator('ROLLCALL_TOKEN= rollcall status --wait 60');
  await expect(run(anonymous)).rejects.toMatchObject({
    stderr: expect.stringMatching(/certificate/),
  });
  const resolver = new Resolver();
  resolver.setServers([`${network}1:7453`]);
  await expect(resolver.resolve4('payment.default.svc.cluster.local')).rejects.toThrow('EREFUSED');
  await asOperator('ROLLCALL_TOKEN= rollcall snapshot save early.backup');
  await run(secure);
  await expect(run(anonymous)).rejects.toMatchObject({ stderr: expect.stringMatching(/token/) });
  expect(await run(commandsOf('production', 'connect a service'))).toContain(`${network}9:8080`);
  await expect(resolver.resolve4('payment.default.svc.cluster.local')).rejects.toThrow('EREFUSED');
  resolver.setLocalAddress(`${network}9`);
  await asOperator(commandsOf('production', 'admit resolvers'));
  await run(commandsOf('production', 'connect a service'));
  await expect
    .poll(() => resolver.resolve4('payment.default.svc.cluster.local'))
    .toEqual([`${network}9`]);

  expect(await asOperator('rollcall status 2>&1')).toMatch(
    /client certificate expires .* rollcall certs renew[^]*certificates are valid until/,
  );
  const renew = `${commandsOf('production', 'renew the certificates')} --timeout-ms 60s`;
  expect((await run(renew)).match(/^\w+: renewed/gm)).toHaveLength(4);

  kill(2);
  await asOperator(`${daysAgo(9)} rollcall certs issue n2 --replace --days 1
    cp rollcall-cluster/10.0.0.2/n2.* 10.0.0.2/etc/rollcall`);
  await expect(run('rollcall validate 10.0.0.2/etc/rollcall/rollcall.yaml')).rejects.toMatchObject({
    stdout: expect.stringContaining('certs renew --ssh'),
  });
  // The only endpoint is down, as all are after an expiry.
  const recover = commandsOf('production', 'recover from expiry');
  expect(await asOperator(`${recover} --endpoints 10.0.0.2:7400 --timeout-ms 60s`)).toMatch(
    /n1: unchanged.*\nn2: renewed.* and the peer port\nn3: unchanged/,
  );
  await asOperator(commandsOf('production', 'restart a node'));
  await asOperator(commandsOf('restart', 'wait for the node'));

  /** Runs the CLI in this process, with the operator's current variables. */
  async function members(): Promise<string> {
    const variables = (await asOperator('env')).matchAll(/^(ROLLCALL_\w+)=(.*)$/gm);
    const own = Object.fromEntries([...variables].map((match) => match.slice(1)));
    return (await runAt('', 'members', { environment: own })).out;
  }
  const memberRow = async (pattern: RegExp) => pattern.test(await members());
  kill(3);
  await run('rm -r 10.0.0.3/var/lib/rollcall; ssh root@10.0.0.3 systemctl start rollcall');
  await until('the empty n3 to respond', () => memberRow(/^n3 .* has not joined$/m));
  await asOperator(commandsOf('production', 'reuse the address'));
  await until('the new n3 to vote', () => memberRow(/^n3 .* yes .* reachable$/m));

  kill(3);
  await asOperator(commandsOf('production', 'replace a node'));
  await until('n4 to vote', () => memberRow(/^n4 .* yes /m));
  await until('a backup', async () => (await run('ls */var/lib/rollcall-backups/*')) !== '');

  await asOperator('rollcall snapshot save registry.backup');
  for (const host of [1, 2, 4]) kill(host);
  const onHost = (host: number, part: string): Promise<string> =>
    run(`mv --backup=numbered -T 10.0.0.${host}/var/lib/rollcall{,.old}
      ssh root@10.0.0.${host} "${commandsOf('production', part).replace('10.0.0.1', '10.0.0.4')}"`);
  // No initial member has the cluster now.
  await onHost(4, 'restore on one host');
  for (const host of [1, 2]) await onHost(host, 'join the restored node');
  await until('three voters', async () => (await members()).match(/ yes /g)?.length === 3);
  expect(await asOperator('rollcall token list')).toContain('payment');

  // A backup that predates the tokens must not open the registry.
  for (const host of [1, 2, 4]) kill(host);
  await run('mv early.backup registry.backup');
  await onHost(1, 'restore on one host');
  await asOperator('rollcall status --wait 60 --endpoints 10.0.0.1:7400');
  await expect(run(anonymous)).rejects.toMatchObject({
    stderr: expect.stringMatching(/certificate/),
  });
  await expect(resolver.resolve4('payment.default.svc.cluster.local')).rejects.toThrow('EREFUSED');
  await asOperator(commandsOf('production', 'bootstrap after a restore'));
  await asOperator(commandsOf('production', 'create a lost token'));
  expect(await run(commandsOf('production', 'connect a service'))).toContain(`${network}9:8080`);
});
