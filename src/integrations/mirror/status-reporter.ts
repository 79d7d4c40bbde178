// Decides when a mirror logs and publishes its status. Each publication is a write to the log.
import type { MirrorStatus } from '../../shared/model/mirror/mirror-status.ts';
import { plural } from '../../shared/text/plural.ts';
import { durationText } from '../../shared/text/time-text.ts';
import type { MirrorLease } from './lease.ts';
import type { MirrorOptions } from './options.ts';

/** The shortest interval between publications, unless the state changes. */
const PUBLISH_MS = 5000;
/** A change of the lag is published if it exceeds this, and half of the lag. */
const LAG_STEP_MS = 250;
const PROGRESS_MS = 1000;
/** Each kind of warning is logged at most this often in each window. */
const WARNINGS = { count: 10, windowMs: 60_000 };

/** With the count of the other problems, this fits in the 480 characters of a published status. */
const MAX_SUMMARY_LENGTH = 450;

/** Joins as many of `problems` as fit, at least one, and counts the rest of the `total`. */
export function summarize(problems: readonly string[], total: number): string {
  let [text = ''] = problems;
  let shown = 1;
  for (const problem of problems.slice(1)) {
    const longer = `${text}; ${problem}`;
    if (longer.length > MAX_SUMMARY_LENGTH) break;
    text = longer;
    shown++;
  }
  return total > shown ? `${text} (and ${plural(total - shown, 'more problem')})` : text;
}

export class StatusReporter {
  readonly #options: MirrorOptions;
  #published: { readonly status: MirrorStatus; readonly atMs: number } | undefined;
  #loggedState = 'syncing';
  #progressMs: number;
  readonly #warnings = new Map<string, { count: number; readonly untilMs: number }>();

  constructor(options: MirrorOptions) {
    this.#options = options;
    this.#progressMs = this.#nowMs;
  }

  get #nowMs(): number {
    return this.#options.client.runtime.now();
  }

  async publishIfDue(status: MirrorStatus, lease: MirrorLease): Promise<void> {
    const atMs = this.#nowMs;
    // The lease was acquired with the status of an empty mirror.
    this.#published ??= { status: initialStatus(this.#options), atMs };
    const { status: before, atMs: beforeMs } = this.#published;
    const isDue = atMs - beforeMs >= PUBLISH_MS && differs(before, status, atMs - beforeMs);
    if (!isDue && status.state === before.state) return;
    await lease.publish(status);
    this.#published = { status, atMs };
  }

  /** Logs changes of the state, and the progress of the first sync. */
  logProgress({ state, records, skipped, problem }: MirrorStatus, received: number): void {
    const { log, staleAfterMs } = this.#options;
    const isNew = state !== this.#loggedState;
    this.#loggedState = state;
    if (state === 'syncing' && this.#nowMs - this.#progressMs >= PROGRESS_MS) {
      this.#progressMs = this.#nowMs;
      log('info', state, `syncing: ${received} received, ${records} registered`);
    }
    if (!isNew || state === 'syncing') return;
    if (state === 'synced') {
      return log('info', state, `synced: ${plural(records, 'record')}, ${skipped} skipped`);
    }
    const ttl = durationText(staleAfterMs);
    const effect =
      state === 'stale'
        ? `the records could not be verified against the source for ${ttl} and are expiring`
        : 'retrying';
    log('warn', state, `${state}, ${effect}${problem === '' ? '' : `: ${problem}`}`);
  }

  logSkipped(problem: string): void {
    this.#warn('skipped', `skipped ${problem}`);
  }

  logLocalError(problem: string): void {
    this.#warn('registry', `${problem}; retrying`);
  }

  #warn(event: string, text: string): void {
    let window = this.#warnings.get(event);
    if (window === undefined || window.untilMs <= this.#nowMs) {
      window = { count: 0, untilMs: this.#nowMs + WARNINGS.windowMs };
      this.#warnings.set(event, window);
    }
    if (++window.count <= WARNINGS.count) this.#options.log('warn', event, text);
  }
}

export const initialStatus = ({ name, source, process }: MirrorOptions): MirrorStatus => ({
  name,
  state: 'syncing',
  source: source.description,
  process,
  records: 0,
  skipped: 0,
  lagMs: 0,
  problem: '',
});

/** The text of a source's error varies between attempts, so only its presence counts. */
function differs(before: MirrorStatus, now: MirrorStatus, ageMs: number): boolean {
  if (before.records !== now.records || before.skipped !== now.skipped) return true;
  if ((before.problem === '') !== (now.problem === '')) return true;
  const isSourceAvailable = now.state === 'synced' || now.state === 'lagging';
  if (isSourceAvailable && before.problem !== now.problem) return true;
  const shownMs = before.lagMs + (before.state === 'synced' ? 0 : ageMs);
  return Math.abs(now.lagMs - shownMs) > Math.max(LAG_STEP_MS, shownMs / 2);
}
