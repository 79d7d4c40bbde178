// Rejects a program of `run --single` that has another daemon or user do its work. That work would outlive
// the lease, so a successor would be active beside it.
import { readFileSync, statSync } from 'node:fs';
import { basename } from 'node:path';
import { ConfigError } from '../../../shared/config/config-error.ts';

interface Launcher {
  /** Matches a simple command, from the name of its program on. */
  readonly pattern: RegExp;
  /** It also serves for short steps of a script, so it counts only as the program itself. */
  readonly isOnlyMain?: true;
  readonly remedy: string;
}

/** Options before a subcommand, each with at most one value. */
const OPTIONS = String.raw`(?: -\S+(?: [^-\s]\S*)?)*`;
const subcommand = (programs: string, verbs: string): RegExp =>
  new RegExp(`^(?:${programs})${OPTIONS} (?:${verbs})(?: |$)`);

const ENGINES = 'docker|docker-compose|podman|podman-compose|nerdctl';
const GROUP = `(?:(?:container|compose|pod)${OPTIONS} )?`;
const IN_CONTAINER = 'make rollcall run the command of the container';
const IN_UNIT = 'make rollcall run the command of the unit, or start the program directly';

const LAUNCHERS: readonly Launcher[] = [
  { pattern: subcommand(ENGINES, `${GROUP}(?:run|start|restart|up)`), remedy: IN_CONTAINER },
  { pattern: subcommand(ENGINES, `${GROUP}exec`), isOnlyMain: true, remedy: IN_CONTAINER },
  { pattern: subcommand('kubectl', 'run'), remedy: IN_CONTAINER },
  { pattern: subcommand('kubectl', 'exec'), isOnlyMain: true, remedy: IN_CONTAINER },
  { pattern: subcommand('systemctl|supervisorctl', 'start|restart'), remedy: IN_UNIT },
  { pattern: /^service \S+ (?:re)?start\b|^systemd-run (?!.*--scope\b)/, remedy: IN_UNIT },
  { pattern: /^run0 /, isOnlyMain: true, remedy: IN_UNIT },
  { pattern: /^(?:at |batch(?: -|$))/, remedy: 'start the program directly' },
  // With -N, there is only a tunnel.
  { pattern: /^ssh(?!.* -\w*N) /, isOnlyMain: true, remedy: 'start rollcall run on that host' },
  { pattern: subcommand('pm2', 'start|restart|resurrect'), remedy: 'use pm2-runtime' },
  {
    pattern: subcommand('tmux(?!.* -[SL])', 'new|new-session|new-window|send-keys'),
    remedy: 'give it a server of its own with -S, or start the program directly',
  },
];

/** Only root can kill the processes that these start. */
const OTHER_USER: Launcher = {
  pattern: /^(?:su|sudo|doas|pkexec) /,
  isOnlyMain: true,
  remedy: "start rollcall run as the program's user or as root",
};

/** Shell syntax that precedes a command. */
const PREFIX = /^(?:\w+=.*|if|then|elif|else|while|until|do|exec|time|!|\{)$/;
/** Programs that run their arguments. Where their own options end is not known. */
const WRAPPER =
  /^(?:(?:a|ba|da|k|z)?sh|env|su|sudo|doas|runuser|gosu|setpriv|nohup|setsid|nice|ionice|chrt|taskset|stdbuf|timeout|flock|xargs|tini|dumb-init|npx|source|\.)$/;
/** Bounds the search for the program behind a wrapper, and the text that a pattern sees. */
const MAX_WORDS = 64;

/** Throws ConfigError. It reads the shell scripts that `args` start, but not those that they call. */
export function rejectLaunchers(args: readonly string[], isRoot: boolean): void {
  const launchers = isRoot ? LAUNCHERS : [...LAUNCHERS, OTHER_USER];
  for (const { words, isMain } of commandsOf(args.join(' '))) {
    const script = commandsOf(scriptOf(words[0] ?? ''));
    rejectLauncher(launchers, words, isMain);
    for (const inner of script) rejectLauncher(launchers, inner.words, isMain && inner.isMain);
  }
}

function rejectLauncher(
  launchers: readonly Launcher[],
  [path = '', ...rest]: readonly string[],
  isMain: boolean,
): void {
  const name = basename(path);
  const line = [name, ...rest].join(' ');
  const found = launchers.find((one) => (isMain || !one.isOnlyMain) && one.pattern.test(line));
  if (found === undefined) return;
  throw new ConfigError(
    `--single: ${name} starts the work where run cannot stop it, so two programs could be active: ${found.remedy}`,
  );
}

interface SimpleCommand {
  readonly words: readonly string[];
  /** It is the last command, or follows `exec`. */
  readonly isMain: boolean;
}

/** An approximation: quotes are ignored, so that the text after `sh -c` is read too. */
function commandsOf(text: string): readonly SimpleCommand[] {
  const commands = text
    .replaceAll(/\\\n|\d*[<>]&[\d-]/g, ' ')
    .replaceAll(/['"]/g, '')
    .split(/[\n;&|()`]/)
    .map((command) => command.match(/\S+/g)?.slice(0, MAX_WORDS) ?? [])
    .filter((words) => words.length > 0);
  return commands.flatMap((all, at) => {
    const isMain = at === commands.length - 1 || all[0] === 'exec';
    const start = all.findIndex((word) => !PREFIX.test(word));
    const words = start < 0 ? [] : all.slice(start);
    const starts = WRAPPER.test(basename(words[0] ?? '')) ? [...words.keys()] : [0];
    return starts.map((from) => ({ words: words.slice(from), isMain }));
  });
}

const MAX_SCRIPT_BYTES = 1 << 16;

/** The commands of a shell script that an argument names, or ''. */
export function scriptOf(path: string): string {
  try {
    const stat = statSync(path);
    const text = stat.isFile() && stat.size <= MAX_SCRIPT_BYTES ? readFileSync(path, 'latin1') : '';
    const isShell = path.endsWith('.sh') || /^#!.*\b(?:a|ba|da|k|z)?sh\b/.test(text);
    return isShell ? text.replaceAll(/(?:^|\s)#.*/gm, '') : '';
  } catch {
    // Most arguments are not files.
    return '';
  }
}
