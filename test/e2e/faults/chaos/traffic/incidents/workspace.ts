// The directory of a run, and the programs that it starts from the build under test.
import { appendFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { SpawnedProgram } from '../../../../../support/spawned-program.ts';

export class Workspace {
  readonly main: string;
  readonly #directory: string;
  #programs: (readonly [name: string, program: { readonly output: string }])[] = [];

  constructor(main: string, directory: string) {
    this.main = main;
    this.#directory = directory;
  }

  path(...parts: readonly string[]): string {
    return join(this.#directory, ...parts);
  }

  /** A workspace in a new subdirectory. This one saves its outputs. */
  nested(name: string): Workspace {
    mkdirSync(this.path(name));
    const nested = new Workspace(this.main, this.path(name));
    nested.#programs = this.#programs;
    return nested;
  }

  /** Returns the path of the file. */
  write(name: string, text: string): string {
    writeFileSync(this.path(name), text);
    return this.path(name);
  }

  /** The command line of the CLI. `args` are separated by spaces. */
  rollcall(args: string, ...more: readonly string[]): readonly string[] {
    return [process.execPath, this.main, ...args.split(' '), ...more];
  }

  spawn(name: string, command: readonly string[], env: NodeJS.ProcessEnv = {}): SpawnedProgram {
    return this.keepOutput(name, new SpawnedProgram(command, { env, cwd: this.#directory }));
  }

  keepOutput<Program extends { readonly output: string }>(name: string, program: Program): Program {
    this.#programs.push([name, program]);
    return program;
  }

  /** Adds an event to timeline.log. */
  note(event: string): void {
    appendFileSync(this.path('timeline.log'), `${new Date().toISOString()} ${event}\n`);
  }

  /** Writes the output of each program to NAME.log. */
  saveOutputs(): void {
    for (const [name, { output }] of this.#programs)
      appendFileSync(this.path(`${name}.log`), output);
  }
}
