// A simulated watcher of all services or of one. When its stream ends, it resumes on the next node
// with its resume token. A slow watcher applies backpressure by accepting one message at a time.
// An acknowledging watcher takes time to apply each message, and drains must wait for it.
import type { Random } from '../../../src/shared/lib/random.ts';
import { revision } from '../../../src/shared/lib/ids.ts';
import type { WatchCursor } from '../../../src/core/ports/watch-hub.ts';
import type { AckingWatcher } from '../../support/checkers/drain-checker.ts';
import type { WatchMessageRecord } from '../../support/checkers/history.ts';
import type { Guard } from './guard.ts';
import type { Machine } from '../machines/machine.ts';
import { everything } from './reader.ts';
import { decodeWatchMessage, simWatchFormat } from './record-text.ts';
import type { ClientContext } from './session.ts';
import type { Process } from '../timeline.ts';

const REOPEN_MS = 30;
const OPEN_TIMEOUT_MS = 3000;
const POLL_MS = 100;

interface WatchOptions {
  readonly slowMs: number;
  readonly service: string;
  readonly applyMs?: number;
}

export class Watcher {
  readonly name: string;
  readonly messages: WatchMessageRecord[] = [];
  /** The grant under which messages were received, from each position on. */
  readonly grants: { readonly grant: string; readonly from: number }[] = [];
  readonly #env: ClientContext;
  readonly #guard: Guard | undefined;
  readonly #random: Random;
  readonly #slowMs: number;
  readonly #applyMs: number | undefined;
  /** By stream, the interval in which it was known to be open on a running voter. */
  readonly #connected = new Map<number, { readonly fromMs: number; readonly toMs: number }>();
  #position: number;
  #lastArrivalMs = 0;
  #token = '';
  #stream = 0;
  #slow: boolean;
  /** Undefined means all services. */
  readonly service: string | undefined;

  /** With `guard`, the watcher sees only what its grant allows. */
  constructor(
    env: ClientContext,
    name: string,
    random: Random,
    { slowMs, service, applyMs }: WatchOptions,
    guard?: Guard,
  ) {
    this.#env = env;
    this.#guard = guard;
    this.name = name;
    this.service = service === '' ? undefined : service;
    this.#random = random;
    this.#slowMs = slowMs;
    this.#applyMs = applyMs;
    this.#slow = slowMs > 0;
    this.#position = random.integer(0, env.machines().length);
    void this.#open();
  }

  /** Whether a message that a node has sent has yet to arrive. */
  get isReceiving(): boolean {
    return this.#env.timeline.nowMs <= this.#lastArrivalMs;
  }

  get revision(): number {
    return this.messages.findLast(({ more }) => !more)?.revision ?? -1;
  }

  /** The input of the drain checker; undefined if the watcher does not acknowledge. */
  get acking(): AckingWatcher | undefined {
    if (this.#applyMs === undefined) return undefined;
    const spans = [...this.#connected.values()];
    const absences = [0, ...spans.map(({ toMs }) => toMs)].map((fromMs, at) => ({
      fromMs,
      toMs: spans[at]?.fromMs ?? Infinity,
    }));
    return { watcher: this.name, messages: this.messages, absences };
  }

  /** Stops applying backpressure. */
  speedUp(): void {
    this.#slow = false;
  }

  async #open(): Promise<void> {
    const { timeline, api, coverage } = this.#env;
    const machines = this.#env.machines();
    const stream = ++this.#stream;
    const machine = machines[this.#position++ % machines.length];
    if (machine === undefined) return;
    const resumeToken = this.#token;
    if (resumeToken !== '') coverage.count('watchResumes');
    this.#env.trace(this.name, `watches ${machine.id} from revision ${this.revision}`);
    const reply = await api.call(machine, OPEN_TIMEOUT_MS, async (node, process) => {
      const consistency = 'stale';
      if (this.#guard === undefined) {
        await node.read({ consistency, minRevision: revision(0), maxStalenessMs: 0 });
      }
      if (stream !== this.#stream) return;
      const sink = new Sink(this.#env, process, {
        stop: () => stream !== this.#stream,
        slow: () => (this.#slow ? this.#slowMs * this.#random.next() : 0),
        applyMs: () =>
          this.#applyMs === undefined ? undefined : this.#applyMs * this.#random.next(),
        sent: (arrivalMs) => (this.#lastArrivalMs = arrivalMs),
        receive: (bytes) => this.#receive(bytes),
        ended: () => this.#reopen(stream),
      });
      if (this.#guard !== undefined) {
        const reader = { format: simWatchFormat, sink };
        const { grant, cursor } = await this.#guard.watch(node, this.name, resumeToken, reader);
        sink.cursor = cursor;
        if (stream === this.#stream) this.grants.push({ grant, from: this.messages.length });
      } else
        sink.cursor = node.watches.open({
          selector: { ...everything, services: this.service === undefined ? [] : [this.service] },
          resumeToken,
          format: simWatchFormat,
          sink,
          acknowledges: this.#applyMs !== undefined,
        });
      this.#monitor(machine, process, stream, timeline.nowMs);
    });
    if (reply.kind !== 'value') {
      await timeline.sleep(REOPEN_MS, undefined, 'watcher waits');
      this.#reopen(stream);
    }
  }

  /** Breaks the connection when the server process dies. */
  #monitor(machine: Machine, process: Process, stream: number, fromMs: number): void {
    const { timeline, voters } = this.#env;
    const isCounted = voters().includes(machine);
    if (isCounted) this.#connected.set(stream, { fromMs, toMs: timeline.nowMs });
    timeline.after(POLL_MS, undefined, 'watcher polls', () => {
      if (stream !== this.#stream) return;
      if (machine.process !== process) return this.#reopen(stream);
      this.#monitor(machine, process, stream, isCounted ? fromMs : timeline.nowMs);
    });
  }

  #reopen(stream: number): void {
    if (stream === this.#stream) void this.#open();
  }

  #receive(bytes: Uint8Array): void {
    const { timeline, coverage } = this.#env;
    const { resumeToken, revision: at, reset, more, changes } = decodeWatchMessage(bytes);
    coverage.count('watchMessages');
    if (reset && this.messages.length > 0) coverage.count('watchResets');
    const last = this.revision;
    if (this.service === undefined && !reset && changes.length > 0 && at > last + 1) {
      coverage.count('watchMerges');
    }
    this.#token = resumeToken;
    this.messages.push({ atMs: timeline.nowMs, revision: at, reset, more, changes });
  }
}

interface SinkHost {
  readonly stop: () => boolean;
  readonly slow: () => number;
  /** The time to apply the next message; undefined if the watcher does not acknowledge. */
  readonly applyMs: () => number | undefined;
  /** Called with the time at which a message will arrive. */
  readonly sent: (arrivalMs: number) => void;
  readonly receive: (bytes: Uint8Array) => void;
  readonly ended: () => void;
}

class Sink {
  cursor: WatchCursor | undefined;
  readonly #env: ClientContext;
  readonly #process: Process;
  readonly #host: SinkHost;
  #lastMs = 0;

  constructor(env: ClientContext, process: Process, host: SinkHost) {
    this.#env = env;
    this.#process = process;
    this.#host = host;
  }

  write(message: Uint8Array): boolean {
    const { timeline, api, coverage } = this.#env;
    if (this.#host.stop()) {
      this.cursor?.close();
      return true;
    }
    // Deliver in order, regardless of the individual delays.
    const applyMs = this.#host.applyMs();
    this.#lastMs = Math.max(this.#lastMs, timeline.nowMs + api.delayMs() + (applyMs ?? 0));
    this.#host.sent(this.#lastMs);
    timeline.at(this.#lastMs, undefined, 'watch message', () => {
      if (this.#host.stop()) return;
      this.#host.receive(message);
      if (applyMs !== undefined) this.#acknowledge(message);
    });
    const slowMs = this.#host.slow();
    if (slowMs === 0) return true;
    coverage.count('blockedSinks');
    timeline.after(slowMs, this.#process, 'sink drains', () => {
      if (this.#host.stop()) this.cursor?.close();
      else this.cursor?.drained();
    });
    return false;
  }

  #acknowledge(message: Uint8Array): void {
    const { revision: at, more } = decodeWatchMessage(message);
    if (more) return;
    this.#env.timeline.after(this.#env.api.delayMs(), this.#process, 'acknowledgement', () =>
      this.cursor?.acknowledge(revision(at)),
    );
  }

  end(): void {
    const { timeline, api } = this.#env;
    this.#lastMs = Math.max(this.#lastMs, timeline.nowMs + api.delayMs());
    timeline.at(this.#lastMs, undefined, 'watch ends', () => this.#host.ended());
  }
}
