// The logger of the simulated nodes. Log events feed the coverage counters, the trace and its hash.
import { type Logger, pino } from 'pino';
import type { Counter, Coverage } from '../coverage.ts';
import type { Timeline } from '../timeline.ts';

const counted: Readonly<Record<string, Counter>> = {
  truncated: 'truncations',
  stepped_down: 'stepDowns',
  staleReplyDropped: 'staleReplies',
  clock_gap: 'clockGaps',
  backlog_read: 'backlogsRead',
  logCompacted: 'compactions',
  logReplaced: 'logsReplaced',
  snapshotNeeded: 'snapshotsNeeded',
  transferStarted: 'transfersStarted',
  snapshot_opened: 'snapshotsOpened',
  snapshot_pull_begun: 'snapshotsPulled',
  snapshot_pull_ended: 'snapshotsGivenUp',
  snapshot_installed: 'snapshotsInstalled',
  follower_falls_behind: 'fallsBehind',
  state_scrubbed: 'scrubs',
  snapshot_chunk_damaged: 'chunksRefused',
};

export interface NodeLogHost {
  readonly timeline: Timeline;
  readonly coverage: Coverage;
  /** A node has become leader. */
  readonly leads: (node: string, term: number) => void;
  /** A node has started to pull a snapshot from `source`. */
  readonly pulls: (node: string, source: string) => void;
  /** A node has finished scrubbing its state store and found it intact. */
  readonly scrubbed: (node: string, tookMs: number) => void;
  /** Receives each line, if tracing is on. */
  readonly trace: ((node: string, line: string) => void) | undefined;
}

interface Line {
  readonly event?: string;
  readonly msg?: string;
  readonly role?: string;
  readonly term?: number;
  readonly reason?: string;
  readonly peer?: string;
  readonly took_ms?: number;
}

export function createNodeLog(
  { timeline, coverage, leads, pulls, scrubbed, trace }: NodeLogHost,
  node: string,
): Logger {
  const write = (line: string): void => {
    const { event, msg, role, term, reason, peer, took_ms } = JSON.parse(line) as Line;
    if (event === 'roleChanged' && role === 'leader') leads(node, term ?? 0);
    if (event === 'snapshot_pull_begun') pulls(node, peer ?? '');
    if (event === 'state_scrubbed') scrubbed(node, took_ms ?? 0);
    if (event === 'snapshot_pull_ended' && /hash|records arrived/.test(reason ?? '')) {
      coverage.count('snapshotsRefused');
    }
    if (event === 'steppedDown' && reason?.includes('disk') === true) {
      coverage.count('diskStepDowns');
    }
    const counter = counted[event ?? ''];
    if (counter !== undefined) coverage.count(counter);
    if (msg?.includes('was torn') === true) coverage.count('tornTailsCut');
    // Do not hash the whole line: stack traces contain host-specific paths.
    timeline.note(`${node} ${event ?? msg ?? ''}`);
    trace?.(node, line.trimEnd());
  };
  return pino({ level: 'debug', base: null, timestamp: false }, { write });
}
