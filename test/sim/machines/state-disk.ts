// The simulated disk of the state store. It runs test/support/memory-state-store.ts in simulated
// time, with crashes, power failures, write errors, and corruption that is detected on open.
import { assert } from '../../../src/shared/lib/assert.ts';
import type { LogIndex } from '../../../src/shared/lib/ids.ts';
import { OutOfSpace } from '../../../src/shared/lib/errors.ts';
import { stateHasher } from '../../../src/core/registry/index.ts';
import { contentBuilder, validateState } from '../../../src/core/storage/state/state-validation.ts';
import type { Random } from '../../../src/shared/lib/random.ts';
import type { StateBatch } from '../../../src/core/ports/ports.ts';
import {
  type DiskStep,
  emptyMemoryState,
  applyBatch,
  loseUnsettled,
  type MemoryState,
  MemoryStateStore,
  recoverSealed,
} from '../../support/memory-state-store.ts';
import {
  copied,
  damageRecords,
  isIntact,
  type OwnedState,
  type StateDamage,
} from '../faults/state-damage.ts';
import type { Process, Timeline } from '../timeline.ts';

export interface StateDiskOptions {
  readonly timeline: Timeline;
  readonly random: Random;
  /**
   * A synced batch or snapshot step takes 0.5 to 1.5 times this long. Staging a part needs no sync
   * and takes a tenth.
   */
  readonly writeMs: number;
  /** No call completes before this time. */
  readonly stalledUntilMs: () => number;
  /** Whether the disk is full. */
  readonly full: () => boolean;
  /** Called when a batch is deferred for lack of space. */
  readonly deferred: () => void;
  readonly discarded: () => void;
  /** Called when corrupt data is no longer in use. */
  readonly repaired: () => void;
  readonly fail: (evidence: string) => void;
}

export interface Opening {
  readonly process: Process;
  readonly compactedIndex: LogIndex;
  /** Incarnation of the node that opens the store. */
  readonly owner: string;
}

export class StateDisk {
  readonly #options: StateDiskOptions;
  #state: MemoryState = emptyMemoryState();
  #inFlight: StateBatch | undefined;
  /** Incarnation recorded in the store. */
  #owner = '';
  #unreadable = false;
  #installFault: (() => void) | undefined;
  /** When the store was corrupted; undefined if it is intact. */
  damagedAtMs: number | undefined;
  #discardReason: string | undefined;
  /** Number of upcoming writes that fail. */
  failWrites = 0;
  /** Number of injected write errors. */
  failed = 0;
  /** Number of snapshot chunks received. */
  chunks = 0;

  constructor(options: StateDiskOptions) {
    this.#options = options;
  }

  /** The durable applied index, which only corruption can lower. */
  get settledIndex(): number {
    const { unsettled, last } = this.#state;
    const [oldest] = unsettled;
    return (oldest === undefined ? last : oldest.last)?.appliedIndex ?? 0;
  }

  /** Whether the next open will detect corruption. */
  get willDiscard(): boolean {
    return this.#discardReason !== undefined || this.damaged;
  }

  /** Whether the store has undetected corruption. */
  get damaged(): boolean {
    return this.damagedAtMs !== undefined;
  }

  /** Whether the store is corrupt or the next batch will fail. */
  get fails(): boolean {
    return this.damaged || this.failWrites > 0;
  }

  /** The size of the stored values. */
  get bytes(): number {
    return [...this.#state.records.values()].reduce((sum, { length }) => sum + length, 0);
  }

  /** Copies the current content, to restore it later or on another machine. */
  copy(): OwnedState {
    return copied({ state: this.#state, owner: this.#owner });
  }

  /** Runs `inject` just before a fully received snapshot is installed. */
  armInstall(inject: (() => void) | undefined): void {
    this.#installFault = inject;
  }

  #inject(): void {
    const inject = this.#installFault;
    this.#installFault = undefined;
    inject?.();
  }

  /**
   * Returns a description of the corruption, or undefined if this kind is not applicable. `from` is
   * the substitute content.
   */
  damage(how: StateDamage, from: OwnedState | undefined): string | undefined {
    const { random, timeline } = this.#options;
    const done = this.#damage(how, from, random);
    // The node's own older state is intact, and the log or a snapshot supplies the rest.
    if (done !== undefined && how !== 'old') this.damagedAtMs ??= timeline.nowMs;
    return done;
  }

  #damage(how: StateDamage, from: OwnedState | undefined, random: Random): string | undefined {
    switch (how) {
      case 'record':
      case 'deleteStateRecord':
      case 'sealed':
        return damageRecords(how, this.#state, random);
      case 'unreadable':
        this.#unreadable = true;
        return 'the state cannot be read';
      case 'otherSealed':
        return this.#swapSealed();
      case 'old':
      case 'other': {
        if (from === undefined || from.state.last === undefined) return undefined;
        // The staged snapshot is stored separately and stays.
        this.#state = { ...copied(from).state, sealed: this.#state.sealed };
        this.#owner = from.owner;
        return `the state is that of index ${from.state.last.appliedIndex}`;
      }
    }
  }

  /** Replaces the received snapshot with the current state. */
  #swapSealed(): string | undefined {
    const { sealed, records, last } = this.#state;
    if (sealed === undefined || last === undefined) return undefined;
    sealed.content = { records: new Map(records), last };
    return `its own state of index ${last.appliedIndex} replaces it`;
  }

  /** Called when a scrub that began at `beganMs` has found the store intact. */
  scrubbed(beganMs: number): void {
    if (this.damagedAtMs === undefined || this.damagedAtMs >= beganMs) return;
    if (!isIntact(this.#state) || this.#unreadable) {
      this.#options.fail('the scrub missed a corrupt state');
    } else this.#markRepaired();
  }

  /** Called when the corrupt data has been rewritten. */
  #markRepaired(): void {
    this.damagedAtMs = undefined;
    this.#options.repaired();
  }

  /** The index of a snapshot that is fully received but not installed. */
  get sealedIndex(): number {
    return this.#state.sealed?.header.index ?? 0;
  }

  /** Makes the next open report corruption, which may cost time but no data. */
  discardAtOpen(): void {
    this.#discardReason = 'a simulated mismatch';
  }

  /** Writes the first state of a restored cluster. */
  restore(epoch: StateBatch, owner: string): void {
    applyBatch(this.#state, epoch);
    this.#state.unsettled.length = 0;
    this.#owner = owner;
  }

  replace(): void {
    this.#state = emptyMemoryState();
    this.#inFlight = undefined;
    this.#unreadable = false;
    this.damagedAtMs = undefined;
  }

  /** Simulates a crash, or a power failure if `power` is set. */
  crash(power: boolean): void {
    const { random } = this.#options;
    const batch = this.#inFlight;
    this.#inFlight = undefined;
    if (batch !== undefined && random.next() < 0.5) applyBatch(this.#state, batch);
    if (!power) return;
    const { length } = this.#state.unsettled;
    loseUnsettled(this.#state, random.next() < 0.5 ? length : random.integer(0, length + 1));
  }

  open({ process, compactedIndex, owner }: Opening): MemoryStateStore {
    const reason = this.#discardReason ?? this.#validate(compactedIndex, owner);
    this.#discardReason = undefined;
    if (reason !== undefined) {
      if (this.damaged) this.#options.repaired();
      this.replace();
      this.#options.discarded();
    } else if (this.damaged) this.#markRepaired();
    this.#owner = owner;
    const options = {
      compactedIndex,
      beforeDurable: (batch: StateBatch) => this.#write(batch, process),
      beforeRead: () => {
        if (this.#unreadable) throw new Error('EIO: simulated read error of the state');
      },
      afterLookup: async () => {
        if (this.#options.timeline.isInEvent) await this.#delay(process, 'lookup');
      },
      beforeStep: async (step: DiskStep) => {
        if (step === 'add') this.chunks++;
        if (step === 'install') this.#inject();
        await this.#delay(process, step);
        const grows = step === 'stage' || step === 'add' || step === 'seal';
        if (grows && this.#options.full())
          throw new OutOfSpace('ENOSPC: the simulated disk is full');
      },
    };
    return new MemoryStateStore(this.#state, options, reason);
  }

  /**
   * Returns the reason to discard the store, worded as by the real store. Undefined means that it
   * is accepted, so it must be intact.
   */
  #validate(compactedIndex: LogIndex, owner: string): string | undefined {
    const { sealed } = this.#state;
    const mismatch = recoverSealed(this.#state, compactedIndex);
    const { last, records } = this.#state;
    if (this.#unreadable) return 'EIO: simulated read error of the state';
    const content = contentBuilder({ stateHasher });
    content.add([...records].map(([key, value]) => ({ key, value })));
    const state = last && { ...last, owner: this.#owner };
    const outcome = validateState({ state, content }, { owner, stateHasher });
    const reason = typeof outcome === 'string' ? outcome : mismatch;
    const placed = sealed?.content.records === records ? sealed.header : undefined;
    const swapped = placed !== undefined && placed.index !== last?.appliedIndex;
    const foreign = last !== undefined && this.#owner !== owner;
    const wrong = foreign || swapped || !isIntact(this.#state);
    if (wrong && reason === undefined) {
      const whose = foreign
        ? 'of another node'
        : swapped
          ? 'that it has not received'
          : 'that is damaged';
      this.#options.fail(`it accepts a state ${whose}`);
    } else if (reason !== undefined && !this.damaged) {
      this.#options.fail(`an intact state is discarded: ${reason}`);
    }
    return reason;
  }

  async #write(batch: StateBatch, process: Process): Promise<void> {
    assert(this.#inFlight === undefined, 'one state batch is written at a time');
    this.#inFlight = batch;
    await this.#delay(process, 'state');
    this.#inFlight = undefined;
    if (this.#options.full()) {
      this.#options.deferred();
      throw new OutOfSpace('ENOSPC: the simulated disk is full');
    }
    if (this.failWrites === 0) return;
    this.failWrites--;
    this.failed++;
    throw new Error('EIO: simulated state write error');
  }

  async #delay(process: Process, what: string): Promise<void> {
    const { timeline, random, writeMs, stalledUntilMs } = this.#options;
    const durationMs = (what === 'add' ? writeMs / 10 : writeMs) * (0.5 + random.next());
    // A stall may block only the log, so that the state runs as far ahead as allowed.
    const stalledMs = random.next() < 0.5 ? stalledUntilMs() : 0;
    const endMs = Math.max(timeline.nowMs + durationMs, stalledMs);
    await timeline.sleep(endMs - timeline.nowMs, process, `disk ${process.name} ${what}`);
  }
}
