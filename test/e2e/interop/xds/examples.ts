// Runs the commands of examples/xds/README.md as they are, against `rollcall dev`.
import assert from 'node:assert/strict';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { cliCommand } from '../../../support/deployment/deployment.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { SpawnedProgram } from '../../../support/spawned-program.ts';
import { cached, digestOf, build } from '../install.ts';

const SOURCE = join(repositoryRoot(), 'examples/xds');
const FILES = ['README.md', 'requirements.txt', 'server.py', 'caller.py', 'caller.go', 'go.mod'];

/** The shell command that runs the first code block below a heading. */
function commandOf(heading: string): readonly string[] {
  const [, section = ''] = readFileSync(join(SOURCE, 'README.md'), 'utf8').split(`## ${heading}\n`);
  return [
    'bash',
    '-ec',
    defined(section.split('```\n')[1], `the README has commands for ${heading}`),
  ];
}

export const installExamples = (): Promise<string> =>
  cached(`xds-examples-${digestOf(SOURCE, ...FILES)}`, (cwd) => {
    for (const file of FILES) cpSync(join(SOURCE, file), join(cwd, file));
    return build(cwd, commandOf('Installation'));
  });

/** Needs the default ports, and so a network namespace. */
export async function runExamples(cwd: string, envoy: string): Promise<string> {
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-xds-'));
  const bin = join(directory, 'bin');
  mkdirSync(bin);
  symlinkSync(join(repositoryRoot(), 'dist/cli/main.js'), join(bin, 'rollcall'));
  const env = { PATH: [bin, dirname(envoy), process.env['PATH']].join(delimiter) };
  const programs = [new SpawnedProgram(cliCommand('dev --data-dir', join(directory, 'data')))];
  const start = (command: readonly string[]): SpawnedProgram => {
    const program = new SpawnedProgram(command, { cwd, env });
    programs.unshift(program);
    return program;
  };
  try {
    await programs[0]?.prints('accepts writes');
    const first = start(commandOf('Provider'));
    await first.prints('registered');
    const callers = ['Python', 'Go', 'Envoy'].map(commandOf).map(start);
    for (const caller of callers) await caller.prints('SERVING');
    const second = start(commandOf('Provider').map((word) => word.replaceAll('50051', '50052')));
    await second.prints('registered');
    first.killGroup('SIGINT');
    await first.exited();
    assert.match(first.output, /all watchers have stopped using it/);
    await Promise.all(callers.map((one) => one.prints('SERVING', one.count('SERVING') + 4)));
    // Calls may fail at first, while Envoy starts.
    for (const { output } of callers) assert.doesNotMatch(output, /SERVING\n[^]*failed: /, output);
    return 'Python, Go and Envoy call the provider, and no call fails while it is replaced';
  } finally {
    for (const program of programs) program.killTree();
    rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
  }
}
