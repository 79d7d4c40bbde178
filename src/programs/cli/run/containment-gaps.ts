// The conditions in which `run --single` cannot find or kill a descendant, each with its remedy.
import { scriptOf } from './launchers.ts';
import type { Markers } from './markers.ts';
import { allPids, readProcessFile } from './process-table.ts';

/** Matches one of the commands as a word of a command line or a shell script. */
const command = (names: string): RegExp =>
  new RegExp(`(?:^|[\\s;&|('"])(?:\\S*/)?(${names})(?=$|[\\s;&|)'"])`);

/** `rejectLaunchers` has rejected the uses that are known to start the work. */
const DELEGATES = [
  command('docker|docker-compose|podman|nerdctl|kubectl|systemd-run|systemctl|run0|ssh'),
  command('pm2|supervisorctl|tmux|screen'),
  // These are also common words.
  /(?:^ *|[;&|] *|-c )(?:\S*\/)?(at|batch|service) /m,
];
const CHANGES_USER = command('su|runuser|sudo|doas|pkexec');

export function containmentGaps(args: readonly string[], markers: Markers): readonly string[] {
  const line = [args.join(' '), ...args.map(scriptOf)].join('\n');
  const delegate = DELEGATES.map((pattern) => pattern.exec(line)?.[1]).find(Boolean);
  const gaps = [
    delegate &&
      `${delegate} can hand the work to another daemon, where run cannot stop it: start the program directly, or move run into the container or unit`,
    hostGap(markers),
    userGap(CHANGES_USER.exec(line)?.[1], markers),
  ];
  return gaps.filter((gap) => gap !== undefined);
}

export const isRoot = (): boolean => process.geteuid?.() === 0;

function hostGap({ lockLimit, timerSlack }: Markers): string | undefined {
  if (allPids() === undefined)
    return "without /proc, run stops only the program's process group: keep the program in the foreground, without su, sudo or setsid";
  if (!isRoot() && / \/proc .*hidepid=(?!0|off)/.test(readProcessFile('self', 'mountinfo')))
    return 'hidepid hides descendants that change their user or group: avoid sudo and setuid programs, or mount /proc without hidepid';
  if (lockLimit === undefined && timerSlack === undefined)
    return 'run may miss a daemon that clears its environment: install prlimit (util-linux), or keep the program in the foreground';
  return undefined;
}

function userGap(launcher: string | undefined, { timerSlack }: Markers): string | undefined {
  if (launcher === undefined) return undefined;
  if (!isRoot())
    return `${launcher} starts processes of another user, which run cannot kill: start run as that user or as root`;
  if (timerSlack === undefined)
    return `without CAP_SYS_NICE, run may miss a daemon behind ${launcher}: start run as the program's user, or keep the program in the foreground`;
  return undefined;
}
