// Checks the operator documentation against the program. Each command block is a runbook that a
// test executes, or states why not. Inline commands, options, exit codes and log events
// must exist.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { EXIT } from '../../src/shared/lib/exit-codes.ts';
import { runProgram } from '../../src/programs/cli/program.ts';
import { FakeContext } from '../support/cli-context.ts';
import { repositoryRoot } from '../support/repository-root.ts';

const root = repositoryRoot();
const pageOf = (name: string): string => readFileSync(join(root, 'docs', name), 'utf8');

interface Block {
  readonly line: number;
  /** The language after the opening fence; `text` marks output. */
  readonly language: string;
  /** The HTML comment on the preceding line, if any. */
  readonly mark: string;
  readonly content: string;
}

function readBlocks(text: string): readonly Block[] {
  const fenced = /^( *(?:<!-- [^\n]* -->)?)\n *```([a-z]*)\n([^]*?)\n *```$/gm;
  return [...text.matchAll(fenced)].map(
    ({ index, 1: before = '', 2: language = '', 3: content = '' }) => ({
      line: text.slice(0, index).split('\n').length,
      language,
      mark: /<!-- (.*) -->/.exec(before)?.[1] ?? '',
      content,
    }),
  );
}

/** Returns why a command block is unverified, or undefined if a test runs it. */
function problemOf({ language, mark }: Block, tests: string): string | undefined {
  // A file, such as a systemd unit, is no command either.
  if (language === 'text' || language === 'ini') return undefined;
  if (language !== '') return `is ${language}, neither commands nor text`;
  const [, reason] = /^not run: (.{20,})$/.exec(mark) ?? [];
  if (reason !== undefined) return undefined;
  const [, runbook, part] = /^runbook ([a-z]+): (.+)$/.exec(mark) ?? [];
  if (runbook === undefined || part === undefined)
    return 'is neither a runbook nor says why not run';
  const named = (word: string): boolean =>
    tests.includes(`'${word}'`) || tests.includes(`"${word}"`);
  if (!named(runbook)) return `no test reads the runbook "${runbook}"`;
  return named(part) ? undefined : `no test runs the part "${part}" of "${runbook}"`;
}

function problemsOf(text: string, tests: string): readonly string[] {
  return readBlocks(text).flatMap((block) => {
    const problem = problemOf(block, tests);
    return problem === undefined ? [] : [`line ${block.line}: ${problem}`];
  });
}

/**
 * Reads the sources that execute runbooks. A runbook that they name is run, or fails if it is
 * missing.
 */
function readRunbookTests(): string {
  const folders = [
    'test/e2e/faults/cluster',
    'test/e2e/operations/compose',
    'test/e2e/operations/helm',
    'test/e2e/operations/systemd',
    'test/e2e/package/release',
    'test/integration',
    'test/e2e/operations/recovery',
  ];
  const texts = folders.flatMap((folder) =>
    readdirSync(join(root, folder))
      .filter((name) => name.endsWith('.ts') && name !== 'runbook.ts')
      .map((name) => readFileSync(join(root, folder, name), 'utf8')),
  );
  return texts
    .filter((text) => /\/runbook\.ts|\/recovery-cluster\.ts|containerCommands/.test(text))
    .join('\n');
}

/** Extracts inline `rollcall …` commands with their options, up to the first placeholder. */
function readInline(text: string): readonly string[] {
  const prose = text.replaceAll(/```[^]*?```/g, '');
  return [...prose.matchAll(/`rollcall ((?:[a-z-]+ ?)+)/g)].map(([, args = '']) => args.trim());
}

async function helpOf(args: readonly string[]): Promise<string> {
  const context = new FakeContext();
  const code = await runProgram([...args, '--help'], context, '0.0.0');
  return code === EXIT.done ? context.out.join('\n') : '';
}

/** Resolves the leading words to a command and returns its help. */
async function resolve(
  line: string,
): Promise<{ readonly help: string; readonly options: readonly string[] }> {
  const args = line.split(' ');
  const options = args.filter((word) => word.startsWith('--'));
  const named = args.filter((word) => !word.startsWith('--'));
  const depth = ['certs', 'member', 'snapshot', 'token'].includes(named[0] ?? '') ? 2 : 1;
  const help = await helpOf(named.slice(0, depth));
  // For an unknown command, the program prints its top-level help.
  return { help: help.startsWith(`Usage: rollcall ${named[0] ?? ''}`) ? help : '', options };
}

const runbookTests = readRunbookTests();

/** The program's source, with strings concatenated across lines joined. */
const source = readdirSync(join(root, 'src'), { recursive: true, encoding: 'utf8' })
  .filter((name) => name.endsWith('.ts') && !name.startsWith(join('shared', 'schema', 'gen')))
  .map((name) => readFileSync(join(root, 'src', name), 'utf8'))
  .join('\n')
  .replaceAll(/'\s*\+\s*'/g, '');

/** Finds events and messages in the log event table that the program never logs. */
function unloggedEvents(page: string): readonly string[] {
  const [, table = ''] = /^\| event or message \|.*\n\|[-|]+\n((?:\|.*\n)+)/m.exec(page) ?? [];
  const named = [...table.matchAll(/^\| ([^|]+) \|/gm)].flatMap(([, cell = '']) =>
    [...cell.matchAll(/`([^`]+)`/g)].map(([, line = '']) => line),
  );
  if (named.length < 20) throw new Error(`only ${named.length} log lines are in the table`);
  return named.filter((line) => !source.includes(`'${line}'`));
}

/** The pages, with their minimum numbers of blocks and inline commands. */
const pages = [
  { name: 'operations/troubleshooting.md', blocks: 1, commands: 1 },
  { name: 'operations/upgrading.md', blocks: 3, commands: 1 },
  { name: 'operations/production.md', blocks: 11, commands: 2 },
  { name: 'operations/membership.md', blocks: 4, commands: 1 },
  { name: 'development/releasing.md', blocks: 3, commands: 0 },
  { name: 'operations/backup.md', blocks: 2, commands: 0 },
  { name: 'operations/monitoring.md', blocks: 1, commands: 1 },
  { name: 'operations/recovery.md', blocks: 11, commands: 2 },
  { name: 'operations/compose.md', blocks: 14, commands: 1 },
  { name: 'operations/kubernetes.md', blocks: 14, commands: 1 },
  { name: 'reference/configuration.md', blocks: 1, commands: 3 },
  { name: 'reference/http.md', blocks: 5, commands: 1 },
  { name: 'guides/services.md', blocks: 3, commands: 1 },
];

describe.for(pages)('docs/$name', ({ name, blocks, commands }) => {
  const document = pageOf(name);

  test('has its commands run by tests, or states why not', () => {
    expect(readBlocks(document).length).toBeGreaterThanOrEqual(blocks);
    expect(problemsOf(document, runbookTests)).toEqual([]);
    // Verify that no fence was missed, indented or not.
    const fences = document.match(/^ *```/gm) ?? [];
    expect(fences.length).toBe(2 * readBlocks(document).length);
  });

  test('names only commands and options that exist', async () => {
    const lines = readInline(document);
    expect(lines.length).toBeGreaterThanOrEqual(commands);
    for (const line of lines) {
      const { help, options } = await resolve(line);
      expect(help, `rollcall ${line}`).toContain('Usage: rollcall');
      for (const option of options.filter((one) => one !== '--help')) {
        expect(help, `rollcall ${line}`).toContain(option);
      }
    }
  });
});

describe('the documentation checks', () => {
  test('detect an unmarked command, an unused runbook and a part that is never run', () => {
    const faulty = [
      'Do:\n\n```\nrollcall members\n```\n',
      '<!-- runbook nobody: follows -->\n```\nrollcall members\n```\n',
      '<!-- runbook replace: never -->\n```\nrollcall members\n```\n',
      '<!-- not run: -->\n```\nrollcall members\n```\n',
      "<!-- runbook replace: on a member's host -->\n```sh\nrollcall members\n```\n",
    ];
    for (const text of faulty) expect(problemsOf(text, runbookTests), text).toHaveLength(1);
  });

  test('detect a nonexistent command or option', async () => {
    expect((await resolve('defragment n1')).help).toBe('');
    const { help, options } = await resolve('status --force');
    expect(help).not.toContain(options[0]);
  });

  test('docs/reference/metrics.md lists only log events that exist', () => {
    const page = pageOf('reference/metrics.md');
    expect(unloggedEvents(page)).toEqual([]);
    expect(unloggedEvents(page.replace('`clock_gap`', '`clock_gone`'))).toEqual(['clock_gone']);
  });

  test('docs/operations/troubleshooting.md documents every exit code', () => {
    const [, table = ''] =
      /^### Exit codes\n\n([^]*?)\n\n/m.exec(pageOf('operations/troubleshooting.md')) ?? [];
    const codes = [...table.matchAll(/^\| (\d+) \|/gm)].map(([, code]) => Number(code));
    expect(codes).toEqual(Object.values(EXIT));
  });
});
