// `rollcall completion`: shell completion scripts, generated from the command tree so that they
// stay in sync with it.
import { Argument, type Command, type Option } from 'commander';
import { choiceArg } from '../options/client-options.ts';
import type { CliContext } from '../context.ts';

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
      context.print(SCRIPT_BUILDERS[shell](program.commands));
    });
}

/** The visible options of a command and its subcommands, each once. */
function optionsOf(command: Command): readonly Option[] {
  const all = [command, ...command.commands].flatMap(({ options }) => options);
  return [...new Map(all.filter(({ hidden }) => !hidden).map((one) => [one.flags, one])).values()];
}

const flagsOf = ({ short, long }: Option): readonly string[] =>
  [short, long].filter((flag) => flag !== undefined);

/** The keywords that a command takes as arguments, such as `on` and `off`. */
const keywordsOf = ({ registeredArguments }: Command): readonly string[] =>
  registeredArguments.flatMap(({ argChoices = [] }) => argChoices);

/** Quotes text for all three shells. */
const quote = (text: string): string => `'${text.replaceAll("'", String.raw`'\''`)}'`;

/** A `case` over `COMMAND:PREVIOUS_WORD` that sets `$offered`. It is valid in bash and zsh. */
function wordCases(commands: readonly Command[], previous: string): readonly string[] {
  const cases = commands.flatMap((command) => {
    const name = command.name();
    const options = optionsOf(command);
    const values = options.flatMap((option) => {
      const patterns = flagsOf(option).map((flag) => `${name}:${flag}`);
      const { argChoices } = option;
      return argChoices ? `${patterns.join('|')}) offered="${argChoices.join(' ')}" ;;` : [];
    });
    const subcommands = command.commands.map((one) => one.name());
    const words = [...subcommands, ...keywordsOf(command), ...options.flatMap(flagsOf), '--help'];
    return [...values, `${name}:*) offered="${words.join(' ')}" ;;`];
  });
  return [
    `  case "$chosen:${previous}" in`,
    '    :-o|:--output) offered="json yaml wide" ;;',
    ...cases.map((line) => `    ${line}`),
    '  esac',
  ];
}

/** A loop that sets `$chosen` to the first word that is a command and not a namespace. */
const findCommand = (commands: readonly Command[], words: string): readonly string[] => [
  '  local word last chosen offered',
  `  for word in ${words}; do`,
  '    case "$last:$word" in',
  '      -n:*|--namespace:*) ;;',
  `      ${commands.map((one) => `*:${one.name()}`).join('|')}) chosen=$word; break ;;`,
  '    esac',
  '    last=$word',
  '  done',
];

/** Bash passes the program name, the current word and the previous word. */
function bashScript(commands: readonly Command[]): string {
  return [
    '_rollcall() {',
    '  local -a typed',
    '  read -ra typed <<< "$COMP_LINE"',
    ...findCommand(commands, '"${typed[@]:1:COMP_CWORD-1}"'),
    `  offered="${commands.map((one) => one.name()).join(' ')} --help --version"`,
    ...wordCases(commands, '$3'),
    '  COMPREPLY=($(compgen -W "$offered" -- "$2"))',
    '}',
    'complete -o default -F _rollcall rollcall',
  ].join('\n');
}

function zshScript(commands: readonly Command[]): string {
  return [
    '#compdef rollcall',
    '_rollcall() {',
    ...findCommand(commands, '${words[2,CURRENT-1]}'),
    ...wordCases(commands, '${words[CURRENT-1]}'),
    '  if [[ -n $offered ]]; then compadd -- ${=offered}; _files; return; fi',
    `  local -a commands=(${commands.map((one) => quote(`${one.name()}:${one.summary()}`)).join(' ')})`,
    "  _describe 'command' commands",
    '}',
    'compdef _rollcall rollcall',
  ].join('\n');
}

const offer = (one: Command): string => `-a ${one.name()} -d ${quote(one.summary())}`;

const optionSpec = ({ short, long, argChoices }: Option): string =>
  [
    short && `-s ${short.slice(1)}`,
    long && `-l ${long.slice(2)}`,
    argChoices && `-x -a '${argChoices.join(' ')}'`,
  ]
    .filter(Boolean)
    .join(' ');

function fishScript(commands: readonly Command[]): string {
  return commands
    .flatMap((command) => [
      `complete -c rollcall -n __fish_use_subcommand ${offer(command)}`,
      ...[
        ...command.commands.map(offer),
        ...keywordsOf(command).map((word) => `-a ${word}`),
        ...optionsOf(command).map(optionSpec),
        '-l help',
      ].map(
        (spec) => `complete -c rollcall -n '__fish_seen_subcommand_from ${command.name()}' ${spec}`,
      ),
    ])
    .join('\n');
}
