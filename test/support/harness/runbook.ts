// Extracts the marked runbook commands from the documentation, substitutes the test cluster's
// addresses, names and directory, and runs them in a shell, so that a wrong command fails a test.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { defined } from '../../../src/shared/lib/assert.ts';
import { ProcessNode } from '../process-cluster.ts';
import { repositoryRoot } from '../repository-root.ts';

/** Also matches indented markers and commands within a list. */
const marked = /<!-- runbook ([a-z]+): ([^>]+) -->\n+ *```\w*\n([^]*?)\n *```/g;

/** A runbook's command blocks by label, such as "on a member's host" or "start n1". */
function readRunbook(name: string): ReadonlyMap<string, string> {
  const folder = join(repositoryRoot(), 'docs');
  const pages = readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter((file) =>
    file.endsWith('.md'),
  );
  const files = [join(repositoryRoot(), 'README.md'), ...pages.map((file) => join(folder, file))];
  const texts = files.map((file) => readFileSync(file, 'utf8'));
  const parts = [...texts.join('\n').matchAll(marked)].filter(([, book]) => book === name);
  if (parts.length === 0) throw new Error(`no documentation page has a runbook "${name}"`);
  const book = new Map(parts.map(([, , where = '', commands = '']) => [where, commands]));
  if (book.size < parts.length) throw new Error(`two parts of the runbook "${name}" share a name`);
  return book;
}

/** Finds one part of a runbook in the README or docs/. Throws if it is missing. */
export const commandsOf = (book: string, part: string): string =>
  defined(readRunbook(book).get(part), `the runbook "${book}" has a part "${part}"`);

export interface RunbookNode {
  /** The node's name in the document and in the cluster. */
  readonly documented: string;
  readonly id: string;
  readonly clientAddress: string;
  readonly peerAddress: string;
  readonly dataDir: string;
}

/** In the document, n1 is 10.0.0.1, and so on. */
const documentedAddress = (name: string, port: number): string => `10.0.0.${name.slice(1)}:${port}`;
const documentedDirectory = '/var/lib/rollcall';
const placeholders = /10\.0\.0\.\d:740[01]|\/var\/lib\/rollcall|\bn[1-9]\b/g;

/** Substitutes the cluster's values into the commands, using the directory of `host`. */
export function localize(
  commands: string,
  nodes: readonly RunbookNode[],
  host: RunbookNode,
): string {
  const actual = new Map<string, string>([[documentedDirectory, host.dataDir]]);
  for (const { documented, id, clientAddress, peerAddress } of nodes) {
    actual.set(documented, id);
    actual.set(documentedAddress(documented, 7400), clientAddress);
    actual.set(documentedAddress(documented, 7401), peerAddress);
  }
  return commands.replaceAll(placeholders, (token) =>
    defined(actual.get(token), `${token} in the document maps to a cluster value`),
  );
}

const main = join(repositoryRoot(), 'dist', 'cli', 'main.js');
const shellOptions = ['--noprofile', '--norc', '-euc'];
/** Defines `rollcall` as a shell function, as the document describes it. */
const functionOf = (how: string): string =>
  `rollcall() { ${how} '${process.execPath}' --enable-source-maps '${main}' "$@"; }\n`;

/** The tests' nodes run as the current user. */
const SAME_USER = 'runuser() { shift 3; "$@"; }\n';

export interface Shell {
  readonly environment?: Readonly<Record<string, string>>;
  /** Additional bash function definitions. */
  readonly functions?: string;
  readonly signal?: AbortSignal;
  /** Default: two minutes. */
  readonly timeoutMs?: number;
}

/**
 * Runs commands in one shell at the repository root and resolves with their output. Rejects with an
 * ExecException at the first failure. On abort or timeout, it kills everything that it started and
 * rejects.
 */
export async function runCommands(
  commands: string,
  endpoints: readonly string[],
  { environment = {}, functions = '', signal, timeoutMs = 120_000 }: Shell = {},
): Promise<string> {
  signal?.throwIfAborted();
  // Use a separate process group, so that a kill also reaches the shell's children.
  const shell = spawn(
    'bash',
    [...shellOptions, functionOf('') + SAME_USER + functions + commands],
    {
      cwd: repositoryRoot(),
      env: { ...process.env, ROLLCALL_ENDPOINTS: endpoints.join(','), ...environment },
      stdio: ['ignore', 'pipe', 'pipe'],
      detached: true,
    },
  );
  const end = (): void => {
    if (shell.pid !== undefined && shell.exitCode === null) process.kill(-shell.pid, 'SIGKILL');
  };
  const timer = setTimeout(end, timeoutMs);
  signal?.addEventListener('abort', end);
  try {
    const [stdout, stderr] = await Promise.all([
      text(shell.stdout),
      text(shell.stderr),
      once(shell, 'close'),
    ]);
    signal?.throwIfAborted();
    const { exitCode: code } = shell;
    if (code === 0) return stdout;
    const how = code === null ? 'ended by a signal' : `exit code ${code}`;
    throw Object.assign(new Error(`${how}: ${commands}\n${stderr}`), { code, stdout, stderr });
  } finally {
    clearTimeout(timer);
    signal?.removeEventListener('abort', end);
  }
}

/** Creates a stopped node that runs a runbook's server command. */
export function nodeOf(
  commands: string,
  node: RunbookNode,
  logFile: string,
  environment: Readonly<Record<string, string>> = {},
): ProcessNode {
  // The shell execs the server, so that signals reach it.
  const command = ['bash', ...shellOptions, functionOf('exec') + commands];
  return new ProcessNode({ ...node, logFile }, { command, environment });
}
