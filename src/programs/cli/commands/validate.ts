// `rollcall validate`: checks configuration and definition files without a cluster.
import { type Command, Option } from 'commander';
import { defaultLimits, type Limits } from '../../../shared/config/limits.ts';
import { messageOf } from '../../../shared/lib/errors.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { plural } from '../../../shared/text/plural.ts';
import { printable } from '../../../shared/text/printable.ts';
import { redactSecrets } from '../../../shared/model/access/redact-secrets.ts';
import { type CliContext, CommandFailed, overrideContext } from '../context.ts';
import { choiceArg } from '../options/client-options.ts';
import { jsonLine } from '../output/json-output.ts';
import { detectFileType, FILE_TYPES, type FileType } from '../validate/file-type.ts';

interface ValidateFlags {
  readonly type?: FileType;
  readonly env?: true;
  readonly json?: true;
}

interface FileReport {
  readonly file: string;
  text: string;
  type: FileType | undefined;
  /** What a valid file contains. */
  content: string;
  /** The first problem; '' if the file is valid. */
  error: string;
  readonly warnings: string[];
}

export function addValidate(program: Command, context: CliContext): void {
  program
    .command('validate')
    .summary('check configuration and definition files offline')
    .description(
      'Check files for server --config, define --file and register --file, without a cluster. ' +
        'Definitions are checked against the limits of the first valid configuration file among ' +
        'the arguments, or else the default limits. Exits with 2 if any file is invalid.',
    )
    .argument('<file...>', 'YAML or JSON files; - reads standard input')
    .addOption(
      new Option('--type <type>', 'type of the files (default: detected from their fields)')
        .choices(FILE_TYPES)
        .argParser(choiceArg(FILE_TYPES)),
    )
    .option('--env', 'apply ROLLCALL_* variables to a configuration file, as the server does')
    .option('--json', 'print the results as JSON')
    .action((files: readonly string[], flags: ValidateFlags) => validate(files, flags, context));
}

async function validate(
  files: readonly string[],
  flags: ValidateFlags,
  context: CliContext,
): Promise<void> {
  const reports = [...new Set(files)].map((file) => readFile(file, flags, context));
  await checkFiles(reports, flags, context);
  if (flags.json === true) {
    const results = reports.map(({ file, type = null, error, warnings }) => ({
      file,
      type,
      valid: error === '',
      error,
      warnings,
    }));
    context.print(jsonLine({ files: results }));
  } else {
    for (const { file, content, error, warnings } of reports) {
      context.print(
        printable(`${file}: ${error === '' ? `valid, ${content}` : `invalid: ${error}`}`),
      );
      for (const line of warnings) context.warn(printable(`rollcall: warning: ${file}: ${line}`));
    }
  }
  const invalid = reports.filter(({ error }) => error !== '').length;
  if (invalid === 0) return;
  throw new CommandFailed(
    `${invalid} of ${plural(reports.length, 'file')} failed validation`,
    EXIT.usage,
  );
}

function readFile(file: string, flags: ValidateFlags, context: CliContext): FileReport {
  const report: FileReport = {
    file,
    text: '',
    type: undefined,
    content: '',
    error: '',
    warnings: [],
  };
  try {
    report.text = context.readText(file);
    report.type = flags.type ?? detectFileType(report.text);
    if (report.type === undefined) {
      report.error = 'has no field of a configuration, a definition or an instance: specify --type';
    }
  } catch (error) {
    report.error = `cannot be read: ${withoutSource(file, messageOf(error))}`;
  }
  return report;
}

async function checkFiles(
  reports: readonly FileReport[],
  flags: ValidateFlags,
  context: CliContext,
): Promise<void> {
  // Imported lazily: no other client command needs the node's validation.
  const checks = await import('../validate/file-checks.ts');
  const environment =
    flags.env === true ? context.environment : { HOME: context.environment['HOME'] };
  let limits: Limits | undefined;
  const configsFirst = reports.toSorted(
    (one, other) => Number(other.type === 'config') - Number(one.type === 'config'),
  );
  for (const report of configsFirst.filter(({ error }) => error === '')) {
    const { file, type, text, warnings } = report;
    // Standard input can be read only once.
    const fileContext = overrideContext(context, {
      environment,
      readText: () => text,
      warn: (line) => void warnings.push(withoutSource(file, line)),
    });
    try {
      if (type === 'config') {
        const configured = checks.checkConfig(file, fileContext);
        limits ??= configured;
        report.content = 'server configuration';
      } else {
        const check = type === 'instances' ? checks.checkInstances : checks.checkDefinitions;
        report.content = check(file, limits ?? defaultLimits, fileContext);
      }
    } catch (error) {
      report.error = withoutSource(file, messageOf(error));
    }
  }
}

/** The first line of a message, without the flag and the file name that other commands put first. */
function withoutSource(file: string, message: string): string {
  const [line = ''] = redactSecrets(message).split('\n');
  const text = line.replace(/^(?:rollcall: warning|--file|--config): /, '');
  const prefix = [`${file}: `, `${file} `].find((one) => text.startsWith(one)) ?? '';
  return text.slice(prefix.length).replace(` with ${file}: `, ' with ');
}
