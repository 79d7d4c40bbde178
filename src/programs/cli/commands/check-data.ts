// `rollcall check-data`: verifies the data directory of a stopped node.
import type { Command } from 'commander';
import type { DataCheck } from '../../../core/storage/offline/data-check.ts';
import type { Finding } from '../../../core/storage/offline/data-finding.ts';
import { type CliContext, CommandFailed } from '../context.ts';
import { EXIT } from '../../../shared/lib/exit-codes.ts';
import { runOffline } from '../offline.ts';
import { printable } from '../../../shared/text/printable.ts';

interface Flags {
  readonly dataDir: string;
  readonly json?: true;
}

export function addCheckData(program: Command, context: CliContext): void {
  program
    .command('check-data')
    .summary('verify the data directory of a stopped node')
    .description(
      'Verify the data directory of a stopped node, and report its contents and any repair ' +
        'steps. Nothing is modified.\n' +
        'Exit codes: 0 intact, 1 no node data, 10 disk read error, ' +
        '11 corrupt, 14 in use or written by a newer version.',
    )
    .requiredOption('--data-dir <dir>', 'data directory to verify (required)')
    .option('--json', 'print the results as JSON')
    .action((flags: Flags) => check(flags, context));
}

async function check(flags: Flags, context: CliContext): Promise<void> {
  // Imported lazily: client commands do not need LevelDB.
  const { checkData, isIntact } = await import('../../../core/storage/offline/data-check.ts');
  const result = await runOffline(() => checkData(flags.dataDir));
  const intact = isIntact(result);
  if (flags.json === true) context.print(JSON.stringify({ sound: intact, ...toJson(result) }));
  else
    context.print([...result.findings.map(formatFinding), conclusion(result, intact)].join('\n'));
  if (!intact) {
    if (isAbsent(result)) throw new CommandFailed('', EXIT.failed);
    throw new CommandFailed('', isNewer(result) ? EXIT.dataDirRefused : EXIT.damagedData);
  }
}

function formatFinding({ part, verdict, text, advice }: Finding): string {
  const first = `${verdict.padEnd(8)} ${part.padEnd(9)} ${printable(text)}`;
  return advice === '' ? first : `${first}\n${' '.repeat(19)}${printable(advice)}`;
}

const isAbsent = ({ findings }: DataCheck): boolean =>
  findings.some(({ verdict }) => verdict === 'absent');

/** True if a newer version wrote part of the data (`later`) and nothing is corrupt (`damaged`). */
const isNewer = ({ findings }: DataCheck): boolean =>
  findings.some(({ verdict }) => verdict === 'later') &&
  findings.every(({ verdict }) => verdict !== 'damaged');

function conclusion(result: DataCheck, intact: boolean): string {
  if (intact) return `${result.directory} is intact.`;
  if (isAbsent(result)) return `${result.directory} contains no node data.`;
  if (isNewer(result)) return `${result.directory} was written by a newer version.`;
  return `${result.directory} is corrupt.`;
}

/**
 * Follows the API's JSON conventions: snake_case, 64-bit integers as strings, no omitted fields.
 */
function toJson({ directory, identity, findings, log, state, rebuilt }: DataCheck): object {
  const atOpen = log?.atOpen;
  const content = state.kind === 'verified' ? state.atOpen : undefined;
  return {
    data_dir: directory,
    node_id: identity?.nodeId ?? '',
    cluster_id: identity?.clusterId ?? '',
    cluster_uuid: identity?.clusterUuid ?? '',
    incarnation: identity?.incarnation ?? '',
    first_index: String((atOpen?.compacted.index ?? 0) + 1),
    last_index: String(atOpen?.lastIndex ?? 0),
    commit_index: String(atOpen?.hardState.commitIndex ?? 0),
    term: String(atOpen?.hardState.term ?? 0),
    applied_index: String(content?.appliedIndex ?? 0),
    state_hash: content?.meta.hash ?? '',
    revision: String(rebuilt?.registry.revision ?? content?.meta.revision ?? 0),
    instances: String(rebuilt?.registry.instanceCount ?? content?.loaded?.instanceCount ?? 0),
    findings,
  };
}
