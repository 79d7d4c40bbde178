// `rollcall watch --exec`: keeps the current list of instances, and delivers it to a command. Runs
// never overlap, and the changes during one run cause one more run, with the latest list.
import { SnapshotBuffer } from '../../../shared/model/protocol/watch-reducer.ts';
import { printable } from '../../../shared/text/printable.ts';
import { compareBytewise } from '../../../core/registry/instance/byte-order.ts';
import type { Change__Output } from '../../../shared/schema/gen/rollcall/v1/Change.ts';
import type { Instance__Output } from '../../../shared/schema/gen/rollcall/v1/Instance.ts';
import type { WatchResponse__Output } from '../../../shared/schema/gen/rollcall/v1/WatchResponse.ts';
import { type CliContext, CommandFailed } from '../context.ts';
import { jsonLine } from '../output/json-output.ts';
import { runHandler } from './handler-process.ts';

const FIRST_RETRY_MS = 1000;
const MAX_RETRY_MS = 30_000;

export interface DeliveryOptions {
  /** The program and its arguments. */
  readonly command: readonly string[];
  /** The time limit of one run. Undefined means none. */
  readonly timeoutMs: number | undefined;
  readonly signal: AbortSignal;
}

export class ListDelivery {
  readonly #options: DeliveryOptions;
  readonly #context: CliContext;
  #instances = new Map<string, Instance__Output>();
  /** A snapshot that arrives in several messages replaces the list only once it is complete. */
  readonly #buffer = new SnapshotBuffer<Change__Output>();
  #revision = '0';
  /** Aborted when the list has changed since the last run began. */
  #changed = new AbortController();

  constructor(options: DeliveryOptions, context: CliContext) {
    this.#options = options;
    this.#context = context;
  }

  apply(message: WatchResponse__Output): void {
    const { isSnapshot = false, changes = [] } = this.#buffer.add(message) ?? {};
    if (isSnapshot) this.#instances = new Map();
    else if (changes.length === 0) return;
    for (const { kind, instance } of changes) {
      if (instance === null) continue;
      // A space sorts before every character of a name.
      const key = `${instance.namespace} ${instance.service_name} ${instance.instance_id}`;
      if (kind === 'REMOVE') this.#instances.delete(key);
      else this.#instances.set(key, instance);
    }
    this.#revision = message.revision;
    this.#changed.abort();
  }

  /** Runs until the signal is aborted. Rejects if the command cannot be started the first time. */
  async run(): Promise<void> {
    const { signal, command } = this.#options;
    let failures = 0;
    for (let isFirst = true; ; isFirst = false) {
      await this.#waitForChange(failures === 0 ? undefined : retryDelayMs(failures));
      if (signal.aborted) return;
      this.#changed = new AbortController();
      const problem = await this.#deliver().catch((error: unknown) => {
        // Later, a deployment may be replacing the program.
        if (isFirst || !(error instanceof CommandFailed)) throw error;
        return error.message.replace(`${command[0]}: `, 'could not be run: ');
      });
      failures = problem === '' ? 0 : failures + 1;
      if (failures === 0 || signal.aborted) continue;
      const retry = `retrying within ${retryDelayMs(failures) / 1000} s`;
      this.#context.warn(printable(`rollcall: warning: ${command[0]} ${problem}; ${retry}`));
    }
  }

  async #waitForChange(limitMs: number | undefined): Promise<void> {
    const changed = this.#changed.signal;
    const { signal } = this.#options;
    if (changed.aborted || signal.aborted) return;
    const wake = (): void => this.#changed.abort();
    signal.addEventListener('abort', wake);
    await (limitMs === undefined
      ? new Promise((resolve) => changed.addEventListener('abort', resolve))
      : this.#context.runtime.sleep(limitMs, changed));
    signal.removeEventListener('abort', wake);
  }

  async #deliver(): Promise<string> {
    const { command, timeoutMs, signal } = this.#options;
    const instances = [...this.#instances]
      .toSorted(([one], [other]) => compareBytewise(one, other))
      .map(([, instance]) => instance);
    const input = `${jsonLine({ revision: this.#revision, instances })}\n`;
    const stop = new AbortController();
    const abort = (): void => stop.abort();
    const timer = timeoutMs === undefined ? undefined : setTimeout(abort, timeoutMs);
    signal.addEventListener('abort', abort);
    try {
      const problem = await runHandler(command, input, stop.signal);
      return stop.signal.aborted ? `did not finish within ${timeoutMs} ms` : problem;
    } finally {
      clearTimeout(timer);
      signal.removeEventListener('abort', abort);
    }
  }
}

const retryDelayMs = (failures: number): number =>
  Math.min(MAX_RETRY_MS, FIRST_RETRY_MS * 2 ** (failures - 1));
