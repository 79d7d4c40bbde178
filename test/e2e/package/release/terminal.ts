// A user's shell in one directory.
import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { SpawnedProgram } from '../../../support/spawned-program.ts';

const TIMEOUT_MS = 30 * 60_000;

export class Terminal {
  readonly directory: string;
  readonly #env: NodeJS.ProcessEnv;

  constructor(directory: string, env: NodeJS.ProcessEnv = {}) {
    mkdirSync(directory, { recursive: true });
    this.directory = directory;
    this.#env = env;
  }

  start(commands: string): SpawnedProgram {
    return new SpawnedProgram(['bash', '-eo', 'pipefail', '-c', commands], {
      cwd: this.directory,
      env: this.#env,
    });
  }

  /** Resolves with both output streams. Rejects with them if a command fails. */
  async run(commands: string): Promise<string> {
    using shell = this.start(commands);
    assert.equal(await shell.exited(TIMEOUT_MS), 0, `${commands}\n${shell.output}`);
    return shell.output;
  }

  write(name: string, content: string): void {
    mkdirSync(dirname(join(this.directory, name)), { recursive: true });
    writeFileSync(join(this.directory, name), content);
  }
}
