// Generates the CLI reference from the definitions of the commands.
import { Command } from 'commander';
import { loadCommands } from '../../../src/programs/cli/commands/all.ts';
import { fields } from '../../../src/shared/config/fields.ts';
import { FakeContext } from '../../support/cli-context.ts';
import { code, escape, type Row } from './markdown.ts';

/** An option that at least this many commands share is described at the top of the page. */
const MIN_COMMON_USES = 4;

/** Converts help text to Markdown: a line is a paragraph, and an indented line is an example. */
const paragraphs = (text: string): readonly string[] =>
  text
    .split('\n')
    .map((line) =>
      line.startsWith(' ')
        ? `  ${line}`
        : escape(line).replaceAll(/(.{1,100})(?: (?![+-] )|$)/g, '$1\n'),
    )
    .map((paragraph) => paragraph.trimEnd());

const descendants = (command: Command): readonly Command[] =>
  command.commands.flatMap((child) => [child, ...descendants(child)]);

const pathOf = (command: Command): string =>
  command.parent === null ? command.name() : `${pathOf(command.parent)} ${command.name()}`;

/** Each option is compared with those of all earlier commands. */
const rowCache = new Map<Command, readonly Row[]>();

function optionRows(command: Command): readonly Row[] {
  const rows = rowCache.get(command) ?? describeOptions(command);
  rowCache.set(command, rows);
  return rows;
}

function describeOptions(command: Command): readonly Row[] {
  const help = command.createHelp();
  return command.options
    .filter(({ hidden }) => !hidden)
    .map((option) => [code(option.flags), help.optionDescription(option)]);
}

const includes = (rows: readonly Row[], row: Row): boolean =>
  rows.some((other) => other[0] === row[0] && other[1] === row[1]);

const list = (rows: readonly Row[]): string =>
  rows.map((row) => `- ${escape(row.join(': '))}`).join('\n');

const longFlag = ([flags = '']: Row): string => flags.replace(/^`-\w, /, '`').replace(/ .*/, '`');

const link = (command: Command): string =>
  `[${pathOf(command).replace('rollcall ', '')}](#${pathOf(command).replaceAll(' ', '-')})`;

/** The options that are described once, at the top of the page. */
interface CommonOptions {
  readonly all: readonly Row[];
  readonly client: readonly Row[];
}

/** Options that repeat a server setting, with its description. */
const isSetting = (row: Row): boolean =>
  fields.some(({ flag, notes }) => code(flag) === longFlag(row) && row[1]?.startsWith(notes.help));

const flagList = (label: string, rows: readonly Row[]): readonly string[] =>
  rows.length === 0 ? [] : [`${label} ${rows.map(longFlag).join(', ')}.`];

const isClient = (command: Command): boolean =>
  command.options.some(({ long }) => long === '--endpoints');

const argumentRows = (command: Command): readonly Row[] =>
  command.registeredArguments.map((one) => {
    const name = `${one.name()}${one.variadic ? '...' : ''}`;
    const usage = one.required ? `<${name}>` : `[${name}]`;
    return [code(usage), command.createHelp().argumentDescription(one)];
  });

function optionSection(
  command: Command,
  earlier: readonly Command[],
  common: CommonOptions,
): readonly string[] {
  if (command.name() === 'server') {
    return ['Options: see [settings](configuration.md#settings) and [limits](limits.md).'];
  }
  const options = optionRows(command).filter(
    (row) => !(isClient(command) && includes(common.client, row)),
  );
  const own = options.filter((row) => !includes(common.all, row) && !isSetting(row));
  const firstUse = (row: Row): Command | undefined =>
    earlier.find((other) => other.name() !== 'server' && includes(optionRows(other), row));
  const references = [
    ...earlier.flatMap((other) =>
      flagList(
        `As for ${link(other)}:`,
        own.filter((row) => firstUse(row) === other),
      ),
    ),
    ...flagList('[Settings](configuration.md#settings):', options.filter(isSetting)),
    ...flagList(
      'Accepts',
      options.filter((row) => includes(common.all, row)),
    ),
  ];
  return [
    list([...argumentRows(command), ...own.filter((row) => firstUse(row) === undefined)]),
    ...paragraphs(references.join(' ')),
  ].filter((text) => text !== '');
}

function introduction(command: Command): readonly string[] {
  const summary = command.summary() || command.description();
  const text = command.description() || summary;
  const sentence = `${summary.charAt(0).toUpperCase()}${summary.slice(1)}.`;
  // A description that starts with a condition only supplements the summary.
  const description = text.startsWith('If ') ? `${sentence} ${text}` : text;
  return [
    `${command.parent?.parent === null ? '##' : '###'} ${pathOf(command)}`,
    ...(command.usage().includes(' -- ') ? [code(`${pathOf(command)} ${command.usage()}`)] : []),
    ...paragraphs(text === summary ? sentence : description),
  ];
}

export async function cliReference(): Promise<string> {
  const addAllCommands = await loadCommands();
  const program = new Command('rollcall');
  addAllCommands(program, new FakeContext());
  const commands = descendants(program);
  for (const command of commands) command.helpOption(false);
  const options = commands.flatMap(optionRows);
  const usesOf = (row: Row): number => options.filter((one) => includes([one], row)).length;
  const distinct = [...new Map(options.map((row) => [row.join(), row])).values()];
  const all = distinct.filter((row) => usesOf(row) >= MIN_COMMON_USES);
  const client = all.filter((row) => usesOf(row) > commands.length / 2);
  const index = [...new Set(program.commands.map((one) => one.helpGroup()))].map((group) => {
    const links = program.commands.filter((one) => one.helpGroup() === group).map(link);
    return [group.replace(':', ''), links.join(', ')];
  });
  const offline = commands.filter((one) => one.commands.length === 0 && !isClient(one));
  return [
    list(index),
    '## Client options',
    `Every command accepts these, except ${offline.map(link).join(', ')}.`,
    list(client),
    '## Other common options',
    list(all.filter((row) => !includes(client, row))),
    ...commands.flatMap((command, at) => [
      ...introduction(command),
      ...optionSection(command, commands.slice(0, at), { all, client }),
    ]),
  ].join('\n\n');
}
