// `-o json|yaml|wide`. Commands see only `json` and `wide`: with `-o yaml` they print JSON, which
// their context converts.
import { type Command, Option } from 'commander';
import { ConfigError } from '../../../shared/config/config-error.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { type CliContext, CommandFailed, overrideContext } from '../context.ts';
import { choiceArg, type ClientFlags, withoutEquals } from './client-options.ts';

const FORMATS = ['json', 'yaml', 'wide'] as const;

/** Adds -o to every command below `parent` that has --json. */
export function addOutputOptions(parent: Command): void {
  for (const command of parent.commands) {
    addOutputOptions(command);
    const has = (flag: string): boolean => command.options.some(({ long }) => long === flag);
    if (!has('--json')) continue;
    // In `report-check`, --output is the output of the check.
    const flags = has('--output') ? '-o <format>' : '-o, --output <format>';
    const formats = command.name() === 'callers' ? [...FORMATS, 'dot'] : FORMATS;
    command.addOption(
      new Option(flags, 'output format; wide adds columns to some tables')
        .choices(formats)
        .argParser((text) => choiceArg(formats)(withoutEquals(text))),
    );
  }
}

/** Returns the context for the commands of `program`, which prints in the format chosen by -o. */
export function withOutputFormat(program: Command, context: CliContext): CliContext {
  let convert: ((text: string) => string) | undefined;
  program.hook('preAction', async (_program, command) => {
    const option = command.options.find(({ short }) => short === '-o');
    const format: unknown = option && command.getOptionValue(option.attributeName());
    if (typeof format !== 'string') return;
    if (format !== 'json' && command.getOptionValue('json') === true) {
      throw new ConfigError(`-o ${format}: conflicts with --json: remove one of them`);
    }
    command.setOptionValue(format === 'wide' ? 'wide' : 'json', true);
    if (format === 'yaml') convert = await yamlConverter();
  });
  return overrideContext(context, { print: (text) => context.print(convert?.(text) ?? text) });
}

/**
 * Reserves standard output for binary data, which `what` names. Returns a context that prints to
 * standard error, in the format chosen by -o.
 */
export async function withBinaryOutput(
  what: string,
  { output }: ClientFlags,
  context: CliContext,
): Promise<CliContext> {
  if (context.isTerminal) {
    const problem = `${what} is binary, and standard output is a terminal: redirect it, or specify a file`;
    throw new CommandFailed(problem, EXIT.usage);
  }
  // By default a closed pipe ends the command with code 0, but here it truncates the data.
  context.ignoreClosedOutput();
  const convert = output === 'yaml' ? await yamlConverter() : undefined;
  return overrideContext(context, { print: (text) => context.warn(convert?.(text) ?? text) });
}

/** Converts each JSON text to a document of one YAML stream. Other text is unchanged. */
async function yamlConverter(): Promise<(text: string) => string> {
  const { yamlText } = await import('../output/yaml-output.ts');
  let documents = 0;
  return (text) => {
    if (!text.startsWith('{')) return text;
    return (documents++ === 0 ? '' : '---\n') + yamlText(JSON.parse(text));
  };
}
