// Starts the processes that the crash suite and the crash benchmark kill.
import { join } from 'node:path';
import { freePorts } from '../../../support/free-ports.ts';
import { compiled, repositoryRoot } from '../../../support/repository-root.ts';
import { SpawnedProgram } from '../../../support/spawned-program.ts';

export interface Provider extends Disposable {
  readonly program: SpawnedProgram;
  /** The port of its first instance. */
  readonly port: number;
}

export const CLI = [process.execPath, join(repositoryRoot(), 'dist/cli/main.js')];
const START_MS = 180_000;

const providerOf = (program: SpawnedProgram, port: number): Provider => ({
  program,
  port,
  [Symbol.dispose]: () => program[Symbol.dispose](),
});

/** A program that knows nothing of a registry, and responds with `body`. */
export const plainServer = (port: number, body: string): readonly string[] => [
  process.execPath,
  '-e',
  `http.createServer((_, response) => response.end('${body}')).listen(${port}, '127.0.0.1', () => console.log('listening'))`,
];

/** See programs/provider.ts for the arguments. */
export async function startSdkProvider(
  env: NodeJS.ProcessEnv,
  ...args: readonly string[]
): Promise<Provider> {
  const file = compiled('test/e2e/faults/crashes/programs/provider.ts');
  const program = new SpawnedProgram([process.execPath, file, ...args], { env });
  const port = (): number => Number(/^ports (\d+)/m.exec(program.output)?.[1] ?? 0);
  await program.until('the registrations', () => port() > 0, START_MS);
  return providerOf(program, port());
}

export async function startRunProvider(env: NodeJS.ProcessEnv, service: string): Promise<Provider> {
  const [port = 0] = await freePorts(1);
  const flags = ['--service', service, '--host', '127.0.0.1', '--port', String(port)];
  const command = [...CLI, 'run', ...flags, '--', ...plainServer(port, service)];
  const program = new SpawnedProgram(command, { env });
  await program.prints('listening');
  return providerOf(program, port);
}
