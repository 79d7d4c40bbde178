// `run --single` with programs that start the worker in another session, as another user or as a
// daemon. The worker must have ended before its successor starts.
import { chmodSync, existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { tempDir } from '../../../support/disposable.ts';
import { whyNoProgram } from '../../../support/harness/environments/command.ts';
import { until } from '../../../support/poll.ts';
import { isGone } from '../../../support/process-state.ts';
import { scenario } from '../../../support/scenario.ts';
import { gapMs, type Interval, WorkLog } from '../../../support/work-log.ts';
import { WEST } from '../chaos/traffic/incidents/hosts.ts';
import { Election, type Site, TTL_MS } from './election.ts';

const SU = 'su nobody -s /bin/sh -c';
/** After a launcher that returns at once. */
const STAY = '; exec sleep 600';
const SUPERVISORD = '[supervisord]\\nnodaemon=true\\n[program:worker]\\ncommand=%s\\n';
const NGINX = 'pid daemon.pid; error_log stderr; events {}';

/** Shell scripts, by name. `$W` is the worker, in a directory of its own, which is the current one. */
const LAUNCHERS: Readonly<Record<string, string>> = {
  su: `exec ${SU} "cd / && $W; true"`,
  'su -': 'exec su - root -c "$W; true"',
  'su - and setsid -f': `su - root -c "setsid -f $W"${STAY}`,
  runuser: 'exec runuser -u nobody -- $W',
  sudo: 'exec sudo -u nobody $W',
  'sudo and start-stop-daemon': `sudo start-stop-daemon --start --background --exec $W${STAY}`,
  setsid: 'exec setsid -w $W',
  'setsid -f': `setsid -f $W${STAY}`,
  nohup: `(nohup $W >/dev/null 2>&1 &)${STAY}`,
  'start-stop-daemon': `start-stop-daemon --start --background --chuid nobody --exec $W${STAY}`,
  'env -i and setsid -f': `env -i setsid -f $W${STAY}`,
  tini: 'exec tini -s -- setsid -w $W',
  'dumb-init': 'exec dumb-init $W',
  script: 'exec script -qec $W /dev/null',
  'flock and timeout': 'exec flock lock timeout 600 $W',
  npm: `echo '{"scripts":{"start":"./worker"}}' >package.json; exec npm start --no-update-notifier`,
  supervisord: `printf '${SUPERVISORD}' $W >conf; exec supervisord -c conf`,
  'pm2-runtime': 'PM2_HOME=$PWD exec pm2-runtime start $W --interpreter none',
  tmux: `tmux -S socket new-session -d $W${STAY}`,
  screen: `screen -dmS worker $W${STAY}`,
  nginx: `echo '${NGINX}' >conf; nginx -p $PWD -c conf -e stderr; exec $W`,
};

/** The worker's script contains the token, because some launchers clear the environment. */
const PREPARE = `mkdir -m 777 "$0/$ROLLCALL_FENCING_TOKEN" && cd "$_" && W=$PWD/worker
{ echo '#!/bin/bash'; printf '%q ' exec env "ROLLCALL_FENCING_TOKEN=$ROLLCALL_FENCING_TOKEN" "$@"; } >"$W"
chmod 755 "$W"`;

export function launcherScenarios(site: Site): void {
  for (const [at, [name, script]] of Object.entries(LAUNCHERS).entries())
    scenario(`launcher: ${name}`, ({ skip }) => {
      const missing = whyNoProgram(name.split(' ')[0] ?? '');
      skip(missing !== undefined, missing);
      return handOver(site, `launcher-${at}`, script);
    });
}

async function handOver(site: Site, service: string, script: string): Promise<string> {
  using directory = tempDir('launcher');
  const log = new WorkLog(join(directory.path, 'work'));
  chmodSync(directory.path, 0o755);
  chmodSync(log.path, 0o666);
  await using election = new Election(site, service);
  const launch = (host: string) =>
    election.launch(
      host,
      site.workspace.rollcall(
        `run --single --service ${service} --ttl-ms ${TTL_MS} -- bash -c`,
        `${PREPARE}\n${script}`,
        directory.path,
        ...log.writer(host, 50),
      ),
    );
  const hasEnded = ({ pid, token }: Interval): boolean => {
    const file = join(directory.path, String(token), 'daemon.pid');
    return isGone(pid) && (!existsSync(file) || isGone(Number(readFileSync(file, 'utf8'))));
  };
  const next = async (previous: Interval): Promise<Interval> => {
    const successor = await log.next(previous);
    expect(hasEnded(previous), election.candidateOf(previous).output).toBe(true);
    return successor;
  };
  await election.admit();
  launch(WEST[0]);
  const first = await log.next();
  await launch(WEST[1]).prints('standby: ');

  await election.command(`active ${service} --resign`);
  const second = await next(first);
  election.candidateOf(second).kill('SIGSTOP');
  const third = await next(second);
  election.candidateOf(second).kill('SIGCONT');
  election.candidateOf(third).kill('SIGKILL');
  const fourth = await next(third);
  election.candidateOf(fourth).kill('SIGTERM');
  await until('the last worker to end', () => hasEnded(fourth));
  expect(log.violations()).toEqual([]);
  return `gap of the handover: ${gapMs(first, second)} ms`;
}
