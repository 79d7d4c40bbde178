// A cluster of the package that is installed in a project.
import { freeBasePort } from '../../../support/free-ports.ts';
import { SpawnedProgram } from '../../../support/spawned-program.ts';

/** Matches the command that `dev` prints once the cluster accepts writes. */
export const REGISTER_HINT = /^ {2}(.* register .*)\n/m;

/** Runs `npx rollcall dev` for the duration of `use`, which receives the first node's address. */
export async function withCluster<T>(
  project: string,
  use: (endpoint: string, output: string) => Promise<T>,
  flags: readonly string[] = ['--nodes', '1'],
): Promise<T> {
  const basePort = await freeBasePort();
  const command = ['npx', 'rollcall', 'dev', '--base-port', String(basePort), ...flags];
  using dev = new SpawnedProgram(command, { cwd: project });
  await dev.until('the cluster to accept writes', () => REGISTER_HINT.test(dev.output));
  try {
    return await use(`127.0.0.1:${basePort}`, dev.output);
  } finally {
    // Signal the whole group, like Ctrl-C: npx does not forward signals.
    dev.killGroup('SIGTERM');
    await dev.exited();
  }
}
