// Classifies a node's response to damage from its exit code, log and status.
import type { FileClass } from './file-classes.ts';
import type { LogLine } from './fixture.ts';

/**
 * - `unharmed`: the node continued normally.
 * - `cut`: it truncated the end of its log as a torn write.
 * - `from-log`: it rebuilt its state from its log.
 * - `from-peer`: it installed a snapshot from another node.
 * - `taken-back`: it lost its log and was readmitted under a new incarnation.
 * - A number: the exit code with which it refused to start.
 */
export type Ending = 'unharmed' | 'cut' | 'from-log' | 'from-peer' | 'taken-back' | number;

export function nameOf(ending: Ending): string {
  switch (ending) {
    case 'unharmed':
      return 'unharmed';
    case 'cut':
      return 'repaired: log tail truncated';
    case 'from-log':
      return 'repaired from its log';
    case 'from-peer':
      return 'repaired from a peer';
    case 'taken-back':
      return 'repaired: readmitted';
    default:
      return `exited with ${ending}`;
  }
}

export function endingOf(exitCode: number | undefined, lines: readonly LogLine[]): Ending {
  if (exitCode !== undefined) return exitCode;
  const logged = (event: string): boolean => lines.some((line) => line.event === event);
  // The response to the request for readmission may be lost. The cell checks that the node votes.
  if (logged('taken_back') || logged('log_quarantined')) return 'taken-back';
  if (logged('snapshot_installed')) return 'from-peer';
  const startIndex = lines.find(({ event }) => event === 'running')?.applied_index ?? Infinity;
  if (logged('state_discarded') || startIndex <= 1) return 'from-log';
  return loggedTruncation(lines) ? 'cut' : 'unharmed';
}

/** Whether the node reported truncating a torn write. */
export const loggedTruncation = (lines: readonly LogLine[]): boolean =>
  lines.some(({ msg }) => msg?.includes('was torn') === true);

/** Everything that an exited node logged about the reason. */
export function lastLogLines(lines: readonly LogLine[]): string {
  const last = lines.filter(({ event }) => event === 'fatal');
  const texts = last.flatMap(({ reason, msg, err }) => [reason, msg, err?.message]);
  return [...new Set(texts.filter((text) => text !== undefined && text !== ''))].join(' | ');
}

const remedyPattern = /restore|remove|run the same command|start it with/i;

/**
 * What the message lacks for an operator, if anything. `path` is relative to the data directory.
 */
export function missingIn(message: string, dataDir: string, path: string): string | undefined {
  const [part = ''] = path.split('/');
  if (message === '') return 'nothing was said before the exit';
  if (!message.includes(dataDir) && !message.includes(part))
    return `neither ${part} nor ${dataDir} is named`;
  return remedyPattern.test(message) ? undefined : 'the message does not say what to do';
}

/** Files whose loss or change needs no action at startup. */
export const disposable: ReadonlySet<FileClass> = new Set<FileClass>([
  'lock',
  'disk-mark',
  'segment-preparing',
  'state-lock',
  'state-info',
  'former-state',
]);
