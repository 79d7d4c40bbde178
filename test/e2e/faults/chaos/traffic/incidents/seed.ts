// Runs the incidents of one seed, in private namespaces. They share a fixture until one fails.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { whyNoProgram } from '../../../../../support/harness/environments/command.ts';
import { print } from '../../../../../support/print.ts';
import { ISOLATION, whyNoNamespaces } from '../../../../interop/tools/namespaces.ts';
import { INCIDENTS, type IncidentName } from './catalog.ts';
import type { Commands } from './installation.ts';
import { type CallerKind, hasPassed, type Result } from './results.ts';

const PROGRAM = fileURLToPath(new URL('./programs/sequence.js', import.meta.url));

export interface IncidentOptions {
  readonly seed: number;
  readonly names: readonly IncidentName[];
  /** Leaves out the run without protection. */
  readonly isQuick: boolean;
  readonly kinds: readonly CallerKind[];
  /** The program of the build under test. */
  readonly main: string;
  readonly commands: Commands;
}

export interface SequenceOptions extends IncidentOptions {
  readonly isProtected: boolean;
  readonly directory: string;
}

/** Returns undefined if this host can run them. */
export function whyNoIncidents(kinds: readonly CallerKind[]): string | undefined {
  const programs = [
    'iptables',
    'gcc',
    'haproxy',
    ...(kinds.includes('Unbound') ? ['unbound'] : []),
  ];
  return whyNoNamespaces() ?? programs.map(whyNoProgram).find(Boolean);
}

/** Runs each incident with and without protection, on two fixtures at once. */
export async function runIncidents(options: IncidentOptions): Promise<readonly Result[]> {
  const modes = options.isQuick ? [true] : [true, false];
  const results = await Promise.all(modes.map((isProtected) => runAll(options, isProtected)));
  return results.flat();
}

/** Resolves with one result for each incident. */
async function runAll(options: IncidentOptions, isProtected: boolean): Promise<readonly Result[]> {
  const results: Result[] = [];
  while (results.length < options.names.length) {
    const rest = options.names.slice(results.length);
    const end = rest.findIndex((name) => INCIDENTS[name].runsAlone);
    const names = end === -1 ? rest : rest.slice(0, Math.max(1, end));
    const directory = mkdtempSync(join(tmpdir(), `rollcall-incidents-${options.seed}-`));
    results.push(...(await runSequence({ ...options, names, isProtected, directory })));
  }
  return results;
}

/** Resolves with the results up to the first failure. */
async function runSequence(options: SequenceOptions): Promise<readonly Result[]> {
  const { seed, names, isProtected, directory } = options;
  const results: Result[] = [];
  const log = (line: string): void =>
    print(`seed ${seed}${isProtected ? '' : ', unprotected'}: ${line}`);
  const record = (result: Result): void => {
    const { incident, durationMs, problems } = result;
    results.push(result);
    const verdict = hasPassed(result) ? 'passed' : 'FAILED';
    log(`${incident} ${verdict} in ${(durationMs / 1000).toFixed(0)} s`);
    for (const problem of problems) log(`  ${problem}`);
  };
  const [file, ...args] = [...ISOLATION, process.execPath, PROGRAM, JSON.stringify(options)];
  // The user's proxies and Rollcall settings must not apply.
  const env = { PATH: process.env['PATH'] };
  // Linux shares the CPU between sessions. In this one, other jobs could starve the child's callers.
  const child = spawn(file, args, {
    env,
    detached: true,
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
  });
  await once(child.on('message', record), 'close');
  const incident = names[results.length];
  if (incident !== undefined && results.every(hasPassed))
    record({
      incident,
      isProtected,
      durationMs: 0,
      counts: [],
      beforeDetection: [],
      problems: ['the harness gave no verdict'],
    });
  if (results.every(hasPassed)) rmSync(directory, { recursive: true });
  else {
    const only = results.map((result) => result.incident).join('|');
    log(`  the timeline and the logs are in ${directory}`);
    log(`  replay: npm run suite -- traffic --seed ${seed} --only '${only}'`);
  }
  return results;
}
