// `rollcall completion`: shell completion scripts, generated from the command tree so that they
// stay in sync with it.
import { Argument, type Command } from 'commander';
import { choiceArg } from '../options/client-options.ts';
import type { CliContext } from '../context.ts';

interface CommandSpec {
  readonly name: string;
  readonly summary: string;
  readonly flags: readonly string[];
  /** Subcommands, such as `add` in `rollcall member add`. */
  readonly subcommands: readonly { readonly name: string; readonly summary: string }[];
}

const SCRIPT_BUILDERS = { bash: bashScript, zsh: zshScript, fish: fishScript } as const;

export function addCompletion(program: Command, context: CliContext): void {
  const shells = Object.keys(SCRIPT_BUILDERS);
  const shellArg = new Argument('<shell>', 'shell').choices(shells).argParser(choiceArg(shells));
  program
    .command('completion')
    .summary('print a shell completion script')
    .description('Print a shell completion script. Example: source <(rollcall completion bash)')
    .addArgument(shellArg)
    .action((shell: keyof typeof SCRIPT_BUILDERS) => {
      const commands = program.commands.map(
        (command): CommandSpec => ({
          name: command.name(),
          summary: command.summary(),
          flags: [...new Set([command, ...command.commands].flatMap(flagsOf)), '--help'],
          subcommands: command.commands.map((sub) => ({
            name: sub.name(),
            summary: sub.summary(),
          })),
        }),
      );
      context.print(SCRIPT_BUILDERS[shell](commands));
    });
}

function flagsOf(command: Command): readonly string[] {
  return command.options.filter((option) => !option.hidden).flatMap((option) => option.long ?? []);
}

/** The completions that can follow a command name. */
const completionsOf = ({ subcommands, flags }: CommandSpec): string =>
  [...subcommands.map(({ name }) => name), ...flags].join(' ');

/**
 * Bash passes the program name, the current word and the previous word. The subcommand is the
 * second word of the line.
 */
function bashScript(commands: readonly CommandSpec[]): string {
  return [
    '_rollcall() {',
    '  local words chosen',
    '  read -r _ chosen _ <<< "$COMP_LINE"',
    `  if [ "$COMP_CWORD" -eq 1 ]; then words="${commands.map(({ name }) => name).join(' ')} --help --version"`,
    '  else case "$chosen" in',
    ...commands.map((command) => `    ${command.name}) words="${completionsOf(command)}" ;;`),
    '  esac; fi',
    '  COMPREPLY=($(compgen -W "$words" -- "$2"))',
    '}',
    'complete -o default -F _rollcall rollcall',
  ].join('\n');
}

function zshScript(commands: readonly CommandSpec[]): string {
  return [
    '#compdef rollcall',
    '_rollcall() {',
    '  if (( CURRENT == 2 )); then',
    `    local -a commands=(${commands.map(({ name, summary }) => `'${name}:${summary}'`).join(' ')})`,
    "    _describe 'command' commands",
    '  else case "$words[2]" in',
    ...commands.map(
      (command) => `    ${command.name}) compadd -- ${completionsOf(command)}; _files ;;`,
    ),
    '  esac; fi',
    '}',
    'compdef _rollcall rollcall',
  ].join('\n');
}

function fishScript(commands: readonly CommandSpec[]): string {
  return commands
    .flatMap(({ name, summary, flags, subcommands }) => [
      `complete -c rollcall -n __fish_use_subcommand -a ${name} -d '${summary}'`,
      ...subcommands.map(
        (sub) =>
          `complete -c rollcall -n '__fish_seen_subcommand_from ${name}' -a ${sub.name} -d '${sub.summary}'`,
      ),
      ...flags.map(
        (flag) =>
          `complete -c rollcall -n '__fish_seen_subcommand_from ${name}' -l ${flag.slice(2)}`,
      ),
    ])
    .join('\n');
}
