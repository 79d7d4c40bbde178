// The simulation environment of one plan: machines, network, clients and faults on one timeline,
// with the invariant checkers.
import { assert, defined } from '../../src/shared/lib/assert.ts';
import { raftDefaults } from '../../src/core/raft/index.ts';
import { type Random, seededRandom } from '../../src/shared/lib/random.ts';
import { AddressLedger } from './ledgers/addresses.ts';
import type { Violation } from '../support/checkers/history.ts';
import { InstanceFixture } from '../support/instance-fixture.ts';
import { KnownGenerations } from '../support/known-generations.ts';
import { perform } from './clients/client-actions.ts';
import { Coverage } from './coverage.ts';
import { SimApi } from './clients/sim-api.ts';
import { Faults } from './faults/faults.ts';
import { RaftLedger } from './ledgers/ledger.ts';
import { Machine } from './machines/machine.ts';
import type { Member, MemberIdentity } from '../../src/core/ports/peer-protocol.ts';
import { requestJoin } from './clients/joiner.ts';
import { Operator } from './clients/operator.ts';
import { SimNetwork } from './network/network.ts';
import { createNodeClock } from './machines/node-clock.ts';
import { createNodeLog, type NodeLogHost } from './machines/node-log.ts';
import { summaryOf } from './summary.ts';
import { isGuarded, type Plan, type Planned } from './plan/plan.ts';
import { probe } from './clients/probe.ts';
import { Registrants } from './clients/registrants.ts';
import { Guard } from './clients/guard.ts';
import { Shortage } from './ledgers/shortage.ts';
import { type ClientContext, type Records, Session } from './clients/session.ts';
import { HealthLedger } from './ledgers/health-ledger.ts';
import { Tenants } from './clients/tenant.ts';
import { type Process, Timeline } from './timeline.ts';
import { Watcher } from './clients/watcher.ts';

export interface SimulationOptions {
  /** Receives every node log line and every action. */
  readonly trace?: (atMs: number, who: string, what: string) => void;
}

const MAX_SKIPPED = 3;
const PROBE_MS = 8000;

export class Simulation {
  readonly plan: Plan;
  readonly timeline = new Timeline();
  readonly coverage = new Coverage();
  readonly violations: Violation[] = [];
  readonly records: Records = {
    writes: [],
    reads: [],
    readsBegun: [],
    beats: [],
    keeps: [],
    drains: [],
  };
  readonly watchers: Watcher[] = [];
  readonly instances: InstanceFixture;
  readonly ledger: RaftLedger;
  readonly addresses = new AddressLedger(({ guarantee, evidence }) =>
    this.#fail(guarantee, evidence),
  );
  readonly network: SimNetwork;
  readonly machines: readonly Machine[];
  readonly health: HealthLedger;
  /** When each revision was first applied on any node; revision r is at position r - 1. */
  readonly appliedAtMs: number[] = [];
  healed = false;
  /** When each leader took office. */
  readonly electionsMs: number[] = [];
  readonly registrants: Registrants;
  #leader = '';
  /** For each node, its revision at the last inspection and the loop iterations since. */
  readonly #inspected = new Map<string, { readonly revision: number; skipped: number }>();
  #busyClients = 0;
  readonly #faults: Faults;
  readonly #clients: ClientContext;
  readonly #operator: Operator;
  /** Undefined if access control is off. */
  readonly tenants: Tenants | undefined;
  readonly #sessions = new Map<string, Session>();
  readonly #options: SimulationOptions;

  constructor(plan: Plan, options: SimulationOptions = {}) {
    this.plan = plan;
    this.#options = options;
    const { timeline, coverage } = this;
    const { parameters } = plan;
    const fail = (guarantee: string, evidence: string): void => this.#fail(guarantee, evidence);
    const { maxPromotionLag = raftDefaults.maxPromotionLag } = parameters.raftLimits;
    this.ledger = new RaftLedger(
      ({ guarantee, evidence }) => fail(guarantee, evidence),
      maxPromotionLag,
    );
    this.network = new SimNetwork(timeline, parameters.network, this.#random('network'));
    const logHost = this.#logHost();
    const { network, ledger } = this;
    network.onSend = (from, to, message) => ledger.messages.onSend(from, to, message);
    const log = (node: string) => createNodeLog(logHost, node);
    // One shared generator, so that a rejected joiner tries another member next, as the client
    // does.
    const joinRandom = this.#random('whom a node asks to be added');
    const joinCluster = (self: MemberIdentity, process: Process): Promise<readonly Member[]> =>
      requestJoin(this.#clients, joinRandom, self, process);
    const noteBegan = (node: string): number => this.#faults.noteBegan(node);
    const everywhere = { name: 'instances', alive: true, pausedUntilMs: 0 };
    const clock = createNodeClock(timeline, everywhere, { rate: 1, wallOffsetMs: 0 }, 0);
    const instances = new InstanceFixture(clock);
    this.instances = instances;
    const shared = { timeline, network, ledger, parameters, coverage, instances };
    const machineEnv = { ...shared, noteBegan, fail, log, requestJoin: joinCluster };
    const { nodes, spares } = parameters;
    this.machines = [...nodes, ...spares].map(
      (name) => new Machine(machineEnv, name, this.#random(name), spares.includes(name)),
    );
    this.health = new HealthLedger({
      timeline,
      network,
      voters: () => this.voters,
      highestTerm: () => this.highestTerm,
      transfers: () => coverage.of('transfersStarted'),
    });
    const shortage = this.#watchDiskSpace();
    const api = new SimApi({ timeline, random: this.#random('door'), fail });
    const guard = isGuarded(plan)
      ? new Guard({ timeline, coverage, random: this.#random('tokens') })
      : undefined;
    this.#clients = {
      timeline,
      api,
      coverage,
      fail,
      // Clients never contact non-members.
      machines: () => this.members,
      voters: () => this.voters,
      leader: () => defined(this.#resolve('leader'), 'the cluster has machines'),
      diskFullSinceMs: () => shortage.knownSinceMs,
      generations: new KnownGenerations(),
      guard,
      hasDefinitions: parameters.definitions === true,
      records: this.records,
      instances,
      trace: (who, what) => this.#trace(who, what),
      stopping: () => this.healed,
    };
    this.tenants = guard && new Tenants(this.#clients, guard);
    this.registrants = new Registrants(this.#clients, this.machines);
    this.#operator = new Operator({
      ...this.#clients,
      machine: (name) => this.#resolve(name),
      all: this.machines,
      configured: () => this.ledger.membership.committed?.members ?? [],
    });
    this.#faults = this.#prepareFaults();
    timeline.settled = (process, what) => {
      // A node may also apply entries as a message arrives, without a scheduled loop iteration.
      if (process !== undefined) this.#settled(process, what.startsWith('turn'));
    };
  }

  #logHost(): NodeLogHost {
    const { timeline, coverage } = this;
    const { trace } = this.#options;
    return {
      timeline,
      coverage,
      leads: (node, term) => this.#leads(node, term),
      pulls: (node, source) => this.#faults.pullBegan(node, source),
      scrubbed: (node, tookMs) => this.#scrubbed(node, tookMs),
      trace: trace && ((node, line) => trace(timeline.nowMs, node, line)),
    };
  }

  #watchDiskSpace(): Shortage {
    const { timeline, network, machines } = this;
    const shortage = new Shortage({
      timeline,
      network,
      voters: () => this.voters,
      leader: () => machines.find(({ id }) => id === this.#leader),
      changing: () => this.#operator.busy || machines.some(({ rejoining }) => rejoining),
    });
    shortage.begin();
    return shortage;
  }

  #prepareFaults(): Faults {
    const { timeline, network, coverage, machines } = this;
    return new Faults({
      timeline,
      network,
      coverage,
      machines: new Map(machines.map((machine) => [machine.id, machine])),
      members: () => this.voters,
      changing: () => this.#operator.busy,
      trace: (what) => this.#trace('fault', what),
      machine: (name) => this.#resolve(name),
      untilMs: this.plan.parameters.chaosMs,
      healed: () => this.healed,
    });
  }

  /** Runs all actions of the plan. */
  async runChaos(): Promise<void> {
    for (const machine of this.machines) machine.start();
    this.health.begin();
    for (const planned of this.plan.actions) {
      this.timeline.at(planned.atMs, undefined, 'action', () => this.#perform(planned));
    }
    await this.timeline.run(this.plan.parameters.chaosMs, () => this.violations.length > 0);
  }

  /** Ends all faults, resumes all machines and stops new client operations. */
  heal(): void {
    this.healed = true;
    this.health.end();
    this.#trace('fault', 'everything is healed');
    this.network.healAll();
    for (const machine of this.machines) {
      machine.healDisk();
      machine.start();
    }
    for (const watcher of this.watchers) watcher.speedUp();
  }

  /** Restarts every machine that a late fault has stopped. */
  startAll(): void {
    for (const machine of this.machines) machine.start();
  }

  /** The machines known to clients: all except those that are off or have lost their data. */
  get members(): readonly Machine[] {
    return this.machines.filter(({ lost, off }) => !lost && !off);
  }

  /** The voters of the latest committed configuration. */
  get voters(): readonly Machine[] {
    const { committed } = this.ledger.membership;
    const voters = committed?.voters ?? this.plan.parameters.nodes;
    return this.machines.filter(({ id }) => voters.includes(id));
  }

  /** The members that are able to serve. */
  get #serving(): readonly Machine[] {
    const { committed } = this.ledger.membership;
    const ids = committed?.members.map(({ nodeId }) => nodeId);
    return this.members.filter(({ id }) => ids === undefined || ids.includes(id));
  }

  /** The highest term of any running member. */
  get highestTerm(): number {
    return Math.max(0, ...this.#serving.map(({ node }) => node?.status().term ?? 0));
  }

  /** Checks G15 without faults: every node serves a write and a linearizable read. */
  async checkLiveness(): Promise<void> {
    const failures: string[] = [];
    let open = 0;
    for (const machine of this.#serving) {
      open++;
      const done = probe(this.#clients, machine).then((failed) => {
        open--;
        // A membership change in flight may have removed the node since.
        if (failed !== undefined && this.#serving.includes(machine)) failures.push(failed);
      });
      this.#await(done);
    }
    const untilMs = this.timeline.nowMs + PROBE_MS;
    await this.timeline.run(untilMs, () => open === 0);
    for (const evidence of failures) this.#fail('G15', evidence);
    if (open > 0) this.#fail('G15', `${open} calls had no response for ${PROBE_MS} ms at the end`);
  }

  /** When the current leader took office. */
  get leaderSinceMs(): number {
    return this.electionsMs.at(-1) ?? 0;
  }

  get idle(): boolean {
    return this.#busyClients === 0;
  }

  #isLast(revision: number): boolean {
    return revision === this.revision || this.tenants?.isLast(revision) === true;
  }

  get revision(): number {
    return this.appliedAtMs.length;
  }

  /** Machines that lost their log and have not been replaced, so they must rejoin. */
  get #awaited(): readonly Machine[] {
    const { membership } = this.ledger;
    return this.machines.filter(({ id, rejoining, off }) => {
      return rejoining && !off && membership.knows(id);
    });
  }

  /**
   * Whether all nodes agree on one leader and have applied everything, and all watchers are
   * current.
   */
  get converged(): boolean {
    const statuses = this.#serving.map(({ node }) => node?.status());
    const [first] = statuses;
    if (first === undefined || first.leaderId === '' || this.#awaited.length > 0) return false;
    // A leader whose write is still blocked by a stall or full disk may yet step down.
    if (this.machines.some(({ disk }) => disk.heldUntilMs > this.timeline.nowMs)) return false;
    return (
      statuses.every(
        (status) =>
          status?.leaderId === first.leaderId &&
          status.caughtUp &&
          status.appliedIndex === first.appliedIndex &&
          status.stateHash === first.stateHash,
      ) &&
      this.watchers.every(
        // A filtered watcher gets progress notifications only occasionally, so its content is
        // compared at the end instead, once no message is in flight.
        (watcher) =>
          watcher.service === undefined ? this.#isLast(watcher.revision) : !watcher.isReceiving,
      )
    );
  }

  /** Summarizes the state of all nodes, for debugging a failure to converge. */
  summary(): string {
    const { machines, watchers } = this;
    return summaryOf({ machines, awaited: this.#awaited, watchers, openCalls: this.#busyClients });
  }

  #resolve(name: string): Machine | undefined {
    const wanted = name === 'leader' ? this.#leader : name;
    return this.machines.find(({ id }) => id === wanted) ?? this.machines[0];
  }

  #perform({ action, client, number }: Planned): void {
    const logged = action.kind === 'fault' ? action.fault : action;
    this.#trace(client || 'fault', `${number} ${JSON.stringify(logged)}`);
    const env = this.#clients;
    const session = this.#session(client);
    const random = this.#random(`action ${number}`);
    if (action.kind === 'fault') this.#faults.perform(action.fault);
    else if (action.kind === 'access') {
      const done = this.tenants?.perform(session, random, action.does, `m${number}`);
      if (done !== undefined) this.#await(done);
    } else if (action.kind === 'operate') {
      this.#await(this.#operator.perform(random, action.operation));
    } else if (action.kind === 'life') {
      this.#await(this.registrants.perform({ session, random, mark: `m${number}` }, action));
    } else if (action.kind === 'watch') {
      this.watchers.push(new Watcher(env, client, random, action));
    } else this.#await(perform(env, session, random, action, number));
  }

  #await(client: Promise<void>): void {
    this.#busyClients++;
    client.then(
      () => this.#busyClients--,
      (error: unknown) => this.#fail('node', `a client failed: ${String(error)}`),
    );
  }

  #settled(process: Process, isTurn: boolean): void {
    const machine = this.machines.find((one) => one.process === process);
    const node = machine?.node;
    if (machine === undefined || node === undefined) return;
    // An inspection costs as much as an iteration, and violations persist, so skip most iterations
    // that applied nothing.
    const { revision } = node.registry;
    const inspected = this.#inspected.get(machine.id);
    if (inspected?.revision === revision && (!isTurn || inspected.skipped++ < MAX_SKIPPED)) return;
    this.#inspected.set(machine.id, { revision, skipped: 0 });
    const status = node.status();
    this.ledger.check(machine.id, status);
    this.addresses.check(machine.id, node, status.appliedIndex);
    while (this.appliedAtMs.length < revision) this.appliedAtMs.push(this.timeline.nowMs);
    const takesTime = this.plan.parameters.applyMs !== undefined;
    if (takesTime && node.metrics().waiting.entries > 0) this.coverage.count('backlogs');
  }

  #leads(node: string, term: number): void {
    const machine = this.machines.find(({ id }) => id === node);
    this.ledger.leads(node, term, machine?.node?.status().commitIndex);
    this.#leader = node;
    this.electionsMs.push(this.timeline.nowMs);
  }

  /** `tookMs` is rounded and measured on a drifting clock, so allow a margin. */
  #scrubbed(node: string, tookMs: number): void {
    const machine = this.machines.find(({ id }) => id === node);
    machine?.state.scrubbed(this.timeline.nowMs - 1.01 * tookMs - 1);
  }

  #session(name: string): Session {
    const session = this.#sessions.get(name) ?? new Session(name);
    this.#sessions.set(name, session);
    return session;
  }

  /** Each component has its own generator, so that removing an action barely affects the others. */
  #random(part: string): Random {
    let seed = this.plan.seed;
    for (const character of part) {
      seed = Math.imul(seed ^ defined(character.codePointAt(0), 'a character'), 0x01000193);
    }
    assert(Number.isSafeInteger(seed), 'a seed is an integer');
    return seededRandom(seed);
  }

  #trace(who: string, what: string): void {
    this.#options.trace?.(this.timeline.nowMs, who, what);
  }

  #fail(guarantee: string, evidence: string): void {
    this.#trace('FAIL', `${guarantee} ${evidence}`);
    this.violations.push({ guarantee, evidence });
  }
}
