// The entry point of a chaos client process. It takes JSON settings as its first argument and
// commands over IPC. It completes its history and exits on command, on a signal, or when its parent
// exits.
import { defined } from '../../../../src/shared/lib/assert.ts';
import { ClientGroup } from './client-group.ts';
import type { ClientResponse, ClientCommand, ProcessSettings } from './event.ts';
import { HistoryFile } from './history-file.ts';

const settings = JSON.parse(defined(process.argv[2], 'settings are given')) as ProcessSettings;

const send = (message: ClientResponse): void => {
  // `disconnect` handles a channel that has just closed.
  if (process.connected) process.send?.(message, () => undefined);
};

const group = await ClientGroup.launch(settings, new HistoryFile(settings.history), send);

let ending: Promise<void> | undefined;
const end = (): void => {
  ending ??= group.end().then(() => process.exit(0));
};

process.on('message', (command: ClientCommand) => {
  if (command.kind === 'end') end();
  else void group.execute(command);
});
process.on('disconnect', end);
process.on('SIGTERM', end);
// Ctrl-C reaches every process of the terminal; wait for the harness's command instead.
process.on('SIGINT', () => undefined);
