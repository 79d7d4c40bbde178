// `rollcall server`: runs a node. The flags are generated from the configuration schema.
import { type Command, Option } from 'commander';
import { loadConfig, type LoadedConfig } from '../../../shared/config/load-config.ts';
import { type Field, fields, removedFields } from '../../../shared/config/fields.ts';
import { type CliContext, CommandFailed } from '../context.ts';
import { explicitFlags } from '../options/explicit-flags.ts';
import { groupOptions, SERVER_GROUPS } from '../options/help-groups.ts';

/**
 * For a setting with one of these units, --help shows the unit and the allowed range, because the
 * value's placeholder (such as `<n>`) does not imply them.
 */
const UNITS_WITH_RANGE = new Set([
  'bytes',
  'count',
  'milliseconds',
  'n1=host:port,…',
  'host:port,…',
]);

export function addServer(program: Command, context: CliContext): void {
  const command = program
    .command('server')
    .summary('run one node')
    .description(
      'Run one node. Each flag can also be set in the configuration file (--node-id is node_id, ' +
        '--limit-tags is tags under limits) or as an environment variable (ROLLCALL_NODE_ID). ' +
        'Precedence: defaults < file < environment < flags.',
    )
    .option('--config <file>', 'configuration file, YAML or JSON');
  for (const field of fields) {
    const placeholder = field.notes.placeholder.toLowerCase();
    // The value of a boolean flag is optional and defaults to true.
    const value = placeholder === 'bool' ? ' [bool]' : ` <${placeholder}>`;
    command.option(`${field.flag}${value}`, describeField(field));
  }
  for (const { flag } of removedFields) command.addOption(new Option(`${flag} [value]`).hideHelp());
  groupOptions(command, SERVER_GROUPS).action(async () => {
    const flags = explicitFlags(command);
    const load = (): LoadedConfig =>
      loadConfig({
        flags,
        environment: context.environment,
        readFile: (path) => context.readText(path),
      });
    const loaded = load();
    // Standard input can be read only once.
    const reload = flags.get('config') === '-' ? () => loaded : load;
    // Imported lazily: no other command needs LevelDB, the peer listener or the node.
    const { runServer } = await import('../../server/run-server.ts');
    const code = await runServer(loaded, context, reload);
    if (code !== 0) throw new CommandFailed('', code);
  });
}

function describeField({ defaultText, notes }: Field): string {
  const range = UNITS_WITH_RANGE.has(notes.unit)
    ? `${notes.unit}, ${notes.range}`
    : choicesText(notes);
  const details = [
    range,
    defaultText === undefined || defaultText === '' ? undefined : `default: ${defaultText}`,
  ];
  const present = details.filter((detail) => detail !== undefined);
  return present.length === 0 ? notes.help : `${notes.help} (${present.join('; ')})`;
}

function choicesText({ unit, range }: Field['notes']): string | undefined {
  return unit === 'word' ? `one of ${range}` : undefined;
}
