// A simulated machine: the disks, clocks and identity that outlive its processes, and the lifecycle
// of its node.
import { type NodeId, nodeId } from '../../../src/shared/lib/ids.ts';
import type { Random } from '../../../src/shared/lib/random.ts';
import type { NodeOptions, RegistryNode } from '../../../src/core/ports/registry-node.ts';
import { DamagedLogError } from '../../../src/core/storage/errors.ts';
import { asMember, boot, identityOf, type MachineContext, openLog } from './boot.ts';
import { decodeClusterRecord } from '../../../src/core/ports/cluster-record.ts';
import { type Backup, epochOf, writeEpochLog } from './restore.ts';
import { Garble } from '../faults/garble.ts';
import { type ClockFaults, createNodeClock } from './node-clock.ts';
import type { DamagedDisk, LogDamage } from '../faults/log-damage.ts';
import { lastWriteOf } from '../faults/forgetful-disk.ts';
import { isDiskError, SimDisk } from './sim-disk.ts';
import { SimIdentity } from './sim-identity.ts';
import { StateDisk } from './state-disk.ts';
import type { Process } from '../timeline.ts';
import type { SimTransport } from '../network/transport.ts';

interface Run {
  readonly process: Process;
  node: RegistryNode | undefined;
  transport: SimTransport | undefined;
  stopping: boolean;
}

/** Restart delay of the simulated supervisor. */
const RESTART_MS = 200;

export class Machine {
  readonly id: NodeId;
  readonly disk: SimDisk;
  readonly state: StateDisk;
  readonly clock: ClockFaults;
  readonly garble: Garble;
  readonly #env: MachineContext;
  readonly #random: Random;
  readonly #identity: SimIdentity;
  /**
   * Whether acknowledged data is lost, because the disk was replaced or the log is too corrupt to
   * open.
   */
  lost = false;
  /** Whether the log has corruption that the node has not detected yet. */
  corrupt = false;
  /** The last index that the disk has lost and not received again; 0 if none. */
  #forgotten = 0;
  /**
   * The reason that the node recorded for its next start when it found its seemingly intact log to
   * be lost.
   */
  #lossReason = '';
  /** The log's compaction point, as of the last batch that set it. */
  #compactedIndex = 0;
  /** Whether the node starts with --join. */
  #joins = false;
  /** Whether the machine is powered off until it joins. */
  off: boolean;
  /** True from the loss of the log until the node has rejoined. */
  rejoining = false;
  /** Number of log losses in that period. */
  losses = 0;
  #starts = 0;
  #run: Run | undefined;

  /** A `spare` machine is not a member yet and is powered off. */
  constructor(env: MachineContext, name: string, random: Random, spare: boolean) {
    const { timeline, parameters, coverage } = env;
    this.id = nodeId(name);
    this.#env = env;
    this.#random = random;
    this.#identity = new SimIdentity(random);
    this.clock = {
      rate: 1 + parameters.maxDrift * (2 * random.next() - 1),
      wallOffsetMs: random.integer(-5000, 5000),
    };
    this.disk = new SimDisk({
      timeline,
      random,
      writeMs: parameters.writeMs,
      torn: () => coverage.count('tornWrites'),
    });
    this.off = spare;
    this.garble = new Garble(random, () => coverage.count('chunksGarbled'));
    this.state = new StateDisk({
      timeline,
      random,
      writeMs: parameters.stateWriteMs,
      stalledUntilMs: () => this.disk.stalledUntilMs,
      full: () => this.disk.full,
      deferred: () => coverage.count('statesDeferred'),
      discarded: () => coverage.count('statesDiscarded'),
      repaired: () => coverage.count('statesRepaired'),
      fail: (evidence) => env.fail('G13', `${name}: ${evidence}`),
    });
  }

  get incarnation(): string {
    return this.#identity.incarnation;
  }

  /** Whether the data directory belongs to a cluster. */
  get formed(): boolean {
    return this.#identity.formed;
  }

  get compacted(): boolean {
    return this.#compactedIndex > 0;
  }

  /** Whether the log is compacted beyond the state store, so that the node needs a snapshot. */
  get needsSnapshot(): boolean {
    return (this.state.willDiscard ? 0 : this.state.settledIndex) < this.#compactedIndex;
  }

  /** Whether the running node lacks the state up to its compaction point. */
  get lacksState(): boolean {
    return this.needsSnapshot && (this.node?.status().appliedIndex ?? 0) < this.#compactedIndex;
  }

  /** The node, while it is running and accepting calls. */
  get node(): RegistryNode | undefined {
    return this.#run?.node;
  }

  get process(): Process | undefined {
    return this.#run?.process;
  }

  get transport(): SimTransport | undefined {
    return this.#run?.transport;
  }

  /** Starts a process from the disks, unless one is running. */
  start(): void {
    if (this.#run !== undefined || this.off) return;
    const process: Process = {
      name: `${this.id}/${++this.#starts}`,
      alive: true,
      pausedUntilMs: 0,
    };
    const run: Run = { process, node: undefined, transport: undefined, stopping: false };
    this.#run = run;
    this.disk.attach(process);
    this.#open(run).catch((error: unknown) => this.#failed(run, error));
  }

  /** Writes a new cluster with this state to the empty disks. Must finish before `start`. */
  async restore(restored: Backup): Promise<void> {
    const { id, incarnation, disk } = this;
    const epoch = epochOf(identityOf(id, incarnation), restored);
    disk.attach({ name: `${id}/restore`, alive: true, pausedUntilMs: 0 });
    await writeEpochLog(await openLog(this.#env, { id, incarnation, disk, formed: false }), epoch);
    this.state.restore(epoch, incarnation);
    this.#identity.belongsTo(decodeClusterRecord(epoch.configuration.payload).clusterUuid);
    this.#env.ledger.restored(epoch.configuration);
    this.#env.ledger.recordedMembership(id);
  }

  /** Simulates kill -9, or a power failure if `power` is set. */
  crash(power: boolean): void {
    const run = this.#run;
    if (run === undefined) return;
    this.#end(run, power);
    this.disk.crash(power);
    this.state.crash(power);
  }

  /** Starts with an empty data directory and asks to join, replacing any lost one. */
  startJoining(): void {
    this.wipe();
    this.lost = false;
    this.corrupt = false;
    this.off = false;
    this.#joins = true;
    this.start();
  }

  /** Powers the machine off permanently, as after removing a member. */
  retire(): void {
    this.off = true;
    this.crash(false);
  }

  /** Replaces the disk with an empty one. */
  wipe(): void {
    this.crash(true);
    const { incarnation } = this;
    this.#identity.renew();
    this.#reset(incarnation);
    this.rejoining = false;
  }

  /** Resets the disks to hold only the new identity. */
  #reset(former: string): void {
    this.#empty();
    this.#env.ledger.wiped(this.id, { former, incarnation: this.incarnation });
    this.lost = true;
  }

  #empty(): void {
    this.disk.replace();
    this.state.replace();
    this.#compactedIndex = 0;
    this.#forgotten = 0;
    this.#lossReason = '';
  }

  /**
   * Persists membership, unless a crash interrupts it. The cluster's first boot is never stalled,
   * because it has no members yet.
   */
  async #markFormed(process: Process, clusterUuid: string): Promise<void> {
    const { timeline, parameters, ledger, noteBegan } = this.#env;
    const hangsMs = this.#joins || this.rejoining ? noteBegan(this.id) : 0;
    await timeline.sleep(parameters.writeMs + hangsMs, process, `disk ${process.name} identity`);
    this.#identity.belongsTo(clusterUuid);
    ledger.recordedMembership(this.id);
  }

  /**
   * Loses the log and state before membership is persisted. The node starts from scratch with the
   * same identity, although it may have acknowledged entries that precede its membership.
   */
  restartEmpty(): void {
    this.crash(true);
    this.#empty();
    this.corrupt = false;
    this.#env.ledger.startedEmpty(this.id);
  }

  /** Returns a description of the corruption, or undefined if this kind is not applicable. */
  damageLog(how: LogDamage, from: Omit<DamagedDisk, 'files' | 'unreadable'>): string | undefined {
    const done = this.disk.damageLog(how, from);
    if (done !== undefined) this.corrupt = true;
    return done;
  }

  get lostWrites(): boolean {
    // The last index also covers a snapshot that is not on disk yet.
    if ((this.node?.status().appliedIndex ?? 0) >= this.#forgotten) this.#forgotten = 0;
    return this.#forgotten > 0;
  }

  /**
   * Crashes a follower and drops its last log write. Returns false unless that write held only
   * entries that all other nodes have and the local state store does not.
   */
  forget(): boolean {
    if (this.node === undefined || this.node.status().role === 'leader') return false;
    this.disk.dropWrites();
    this.crash(false);
    const last = lastWriteOf(this.disk.files);
    const flushed = this.state.copy().state.last?.appliedIndex ?? 0;
    if (last === undefined || flushed >= last.firstIndex) return false;
    if (!this.#env.ledger.dropEntries(this.id, last)) return false;
    last.forget();
    this.#forgotten = last.lastIndex;
    return true;
  }

  pause(untilMs: number): void {
    const process = this.#run?.process;
    if (process !== undefined) process.pausedUntilMs = Math.max(process.pausedUntilMs, untilMs);
  }

  /** Simulates SIGTERM: a graceful shutdown, followed by a kill after two seconds. */
  async stop(): Promise<void> {
    const run = this.#run;
    if (run?.node === undefined || run.stopping) return;
    run.stopping = true;
    const { timeline, coverage } = this.#env;
    timeline.after(2000, run.process, 'SIGKILL', () => {
      if (this.#run === run) this.crash(false);
    });
    await run.node.stop({ graceMs: 1000 });
    if (this.#run !== run) return;
    coverage.count('cleanStops');
    this.#end(run, false);
  }

  /** Whether a fault is currently affecting the machine. */
  get faulty(): boolean {
    return this.lost || this.corrupt || this.lostWrites || this.disk.fails || this.state.fails;
  }

  healDisk(): void {
    this.disk.heal();
    this.garble.arm('bit', 0);
    this.state.failWrites = 0;
    // Force detection now, rather than during convergence.
    if (this.corrupt || this.state.damaged) this.crash(false);
  }

  async #open(run: Run): Promise<void> {
    const { timeline, ledger, parameters, coverage } = this.#env;
    const { process } = run;
    if (this.#lossReason !== '') {
      this.corrupt = true;
      throw new DamagedLogError('/wal', 0, this.#lossReason);
    }
    const node = await boot(this.#env, {
      id: this.id,
      disk: this.disk,
      state: this.state,
      garble: this.garble,
      process,
      incarnation: this.incarnation,
      formed: this.formed,
      members: this.#joins ? [] : parameters.nodes,
      ...this.#joinOptions(process),
      clock: createNodeClock(timeline, process, this.clock, 1000 * this.#starts),
      logRead: (compactedIndex) => {
        this.#compactedIndex = compactedIndex;
        if (process.alive) this.corrupt = false;
      },
      connected: (transport) => (run.transport = transport),
      onRead: () => {
        if (run.node?.status().role === 'leader') coverage.count('fetches');
        this.disk.entriesRead();
      },
      onCompact: (index) => this.#onCompact(index),
      persistFormed: (clusterUuid) => this.#markFormed(process, clusterUuid),
      restored: () => this.#restored(),
      fatal: (code, reason) => this.#fatal(run, code, reason),
      drawSeed: () => this.#random.integer(1, 2 ** 31),
    });
    if (this.#run !== run) return;
    run.node = node;
    ledger.restarted(this.id);
  }

  #joinOptions(process: Process): Pick<NodeOptions, 'join' | 'replaces'> {
    const { replaces } = this.#identity;
    if (replaces !== undefined) return { replaces };
    const joins = this.#joins || (this.#env.parameters.bootstrapOrJoin === true && !this.formed);
    return joins ? { join: (self) => this.#env.requestJoin(self, process) } : {};
  }

  /** The state must be durable before the log is compacted. */
  #onCompact(index: number): void {
    const { settledIndex, sealedIndex } = this.state;
    this.#compactedIndex = Math.max(this.#compactedIndex, index);
    this.transport?.onCompaction();
    if (index <= settledIndex || index === sealedIndex) return;
    const evidence = `${this.id} compacts its log to ${index}, while its state is durable up to ${settledIndex} only`;
    this.#env.fail('G1', evidence);
  }

  /** Handles a fatal exit. It is a violation unless an injected disk fault explains it. */
  #fatal(run: Run, code: number, reason: string): void {
    if (this.#run !== run) return;
    this.#env.coverage.count('fatals');
    if (code === 11 && this.#forgotten > 0 && reason.includes('the disk lost')) {
      this.#env.coverage.count('lostWritesFound');
      this.#lossReason = reason;
    }
    // Restart after an expected exit: the next start finds the corruption, or retries a rejoin for
    // which no member was available.
    const corrupt = (code === 11 || code === 10) && this.corrupt;
    const found = code === 10 && this.state.damaged;
    if (corrupt || found) this.#env.coverage.count(corrupt ? 'corruptLogs' : 'damagedStatesFound');
    if (
      corrupt ||
      found ||
      this.#lossReason !== '' ||
      (code === 11 && this.#identity.replaces !== undefined)
    ) {
      this.#env.timeline.after(RESTART_MS, undefined, `${this.id} restarts`, () => this.start());
    } else if (code !== 10 || this.#injectedErrors === 0) {
      // The node itself wrote an incorrect state.
      const what = reason.startsWith('the state on disk') ? 'G13' : 'node';
      this.#env.fail(what, `${this.id} ended with exit code ${code}: ${reason}`);
    }
    this.#resetErrors();
    this.crash(false);
  }

  #failed(run: Run, error: unknown): void {
    if (this.#run !== run) return;
    if (error instanceof DamagedLogError && this.corrupt) return this.#quarantineLog(error);
    if (!isDiskError(error) || this.#injectedErrors + this.disk.foundFull === 0) {
      this.#env.fail('node', `${this.id} does not start: ${String(error)}`);
    }
    this.#resetErrors();
    this.crash(false);
  }

  /** Injected corruption must be detected and never served (G13). */
  #quarantineLog({ damage }: DamagedLogError): void {
    const { coverage, ledger, parameters, fail } = this.#env;
    coverage.count('damagedLogs');
    this.crash(false);
    const { incarnation } = this;
    const known = ledger.membership.names ?? parameters.nodes;
    const members = known.filter((id) => id !== this.id).map(asMember);
    const final = this.#identity.quarantine({ found: damage, members });
    if (final !== undefined) return fail('G13', `${this.id} cannot rejoin: ${final}`);
    this.#reset(incarnation);
    this.corrupt = false;
    this.#resetErrors();
    this.losses = this.rejoining ? this.losses + 1 : 1;
    this.rejoining = true;
    this.start();
  }

  #restored(): void {
    if (!this.rejoining) return;
    this.rejoining = false;
    this.lost = false;
    this.#env.coverage.count('rejoins');
  }

  get #injectedErrors(): number {
    return this.disk.failed + this.state.failed;
  }

  #resetErrors(): void {
    this.disk.resetErrors();
    this.state.failed = 0;
  }

  #end(run: Run, poweredOff: boolean): void {
    run.process.alive = false;
    this.#run = undefined;
    run.transport?.end(poweredOff);
  }
}
