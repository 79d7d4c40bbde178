// Rejects the commands that cannot work on native Windows, before they change anything.
import type { Command } from 'commander';
import { EXIT } from '../../shared/lib/exit-codes.ts';
import { type CliContext, CommandFailed } from './context.ts';

const DATA_DIR = ['Unix sockets to lock a data directory', EXIT.dataDirRefused] as const;

/** By command: what it needs, and its exit code. */
const UNSUPPORTED: Readonly<Record<string, readonly [string, number]>> = {
  dev: DATA_DIR,
  server: DATA_DIR,
  'check-data': DATA_DIR,
  recover: DATA_DIR,
  'snapshot restore': DATA_DIR,
  run: ['signals and process groups to stop its program', EXIT.failed],
};

export function rejectOnWindows(command: Command, { platform }: CliContext): void {
  if (platform !== 'win32') return;
  const { parent } = command;
  const name = parent?.parent ? `${parent.name()} ${command.name()}` : command.name();
  const row = UNSUPPORTED[name];
  if (row === undefined) return;
  const [need, exitCode] = row;
  throw new CommandFailed(
    `${name} does not work on Windows, because it needs ${need}: use WSL 2 or Docker Compose (docs/install.md)`,
    exitCode,
  );
}
