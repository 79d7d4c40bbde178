// Runs examples/two-clusters and the commands that it suggests.
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { assert } from '../../../../src/shared/lib/assert.ts';
import { freeBasePort } from '../../../support/free-ports.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { SpawnedProgram } from '../../../support/spawned-program.ts';

export async function runExample(): Promise<string> {
  const cwd = repositoryRoot();
  const script = join(cwd, 'examples/two-clusters/start.js');
  const ports = [await freeBasePort(), await freeBasePort()].map(String);
  using example = new SpawnedProgram([process.execPath, script, ...ports], { cwd });
  const servedBy = (site: string): Promise<void> => {
    const from = example.output.length;
    const isServed = (): boolean => example.output.includes(`served by ${site}`, from);
    return example.until(`calls to ${site}`, isServed, 120_000);
  };
  await servedBy('east');
  const commands = [...example.output.matchAll(/^ {2}node (.*)$/gm)].map(([, line = '']) => line);
  assert(commands.length === 3, example.output);
  const [mirrors, on, off] = commands.map(
    (line) => () => promisify(execFile)(process.execPath, line.split(' '), { cwd }),
  );
  assert(/^west +synced /m.test((await mirrors?.())?.stdout ?? ''), 'the mirror is not synced');
  await Promise.all([servedBy('west'), on?.()]);
  await Promise.all([servedBy('east'), off?.()]);
  example.killGroup('SIGINT');
  assert((await example.exited()) === 0 && example.count('failed') === 0, example.output);
  return 'calls moved to west and back';
}
