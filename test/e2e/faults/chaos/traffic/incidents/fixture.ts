// What the incidents act on: a cluster, a service and its callers. Consecutive incidents share it,
// so each one leaves the cluster whole and the service running.
import { ViolationError } from '../../../../../support/harness/faults/fault.ts';
import { pollUntil } from '../../../../../support/poll.ts';
import { Callers, isConnected } from './callers.ts';
import { Fleet, type Instance, type Server } from './fleet.ts';
import { createHosts, FROM_CLIENTS, filtering, REPLICA, VOTERS, WEST } from './hosts.ts';
import type { Commands } from './installation.ts';
import { type ClusterOptions, ProductionCluster, TIMEOUT_MS } from './production-cluster.ts';
import type { CallerKind } from './results.ts';
import type { Workspace } from './workspace.ts';

/** Short, so that a brief fault outlasts it. The incidents that lose instances use the default. */
export const TTL_MS = 6000;
export const AUTOPILOT_DEAD_MS = 3000;
/** Has the tokens, but predates the service. */
export const EARLY_BACKUP = 'early.backup';
/** The node that faults affect: the first of every client's endpoints. */
export const [FIRST_NODE] = VOTERS;
/** Far more than the 10 s of G24, for a busy host and for the backoff after an outage. */
const FOLLOW_MS = 60_000;

/** The instances of the service. */
export interface Release {
  /** For `rollcall run`. */
  readonly flags: string;
  readonly count: number;
}

export const USUAL: Release = {
  flags: `--service payment --service-version v1 --ttl-ms ${TTL_MS}`,
  count: 2,
};

export const CHECKED = '--service payment --check http:/healthz --check-interval-ms 1000';

interface FixtureOptions {
  /** With a replica, the callers know only that node. */
  readonly hasReplica: boolean;
  readonly isProtected: boolean;
  readonly kinds: readonly CallerKind[];
}

export class Fixture {
  readonly workspace: Workspace;
  readonly cluster: ProductionCluster;
  readonly fleet: Fleet;
  readonly callers: Callers;
  readonly #options: ClusterOptions;
  readonly #hasReplica: boolean;

  constructor(workspace: Workspace, { hasReplica, isProtected, kinds }: FixtureOptions) {
    this.workspace = workspace;
    this.callers = new Callers(kinds);
    this.#hasReplica = hasReplica;
    this.#options = {
      isProtected,
      settings: hasReplica ? { autopilot_dead_ms: AUTOPILOT_DEAD_MS } : {},
    };
    this.cluster = new ProductionCluster(workspace, this.#options);
    this.fleet = new Fleet(workspace, this.cluster.environmentOf('services', VOTERS));
  }

  async start(commands: Commands): Promise<void> {
    const { workspace, cluster, fleet, callers } = this;
    await createHosts();
    await cluster.create();
    await (this.#hasReplica
      ? cluster.addReplica()
      : cluster.command(`snapshot save ${EARLY_BACKUP}`));
    await fleet.add(USUAL.flags, USUAL.count);
    const hosts = this.#hasReplica ? [REPLICA] : VOTERS;
    await callers.start({ workspace, cluster, commands, hosts });
  }

  /** Starts a second cluster, and a mirror of it. Resolves with the variables of its instances. */
  async addWest(): Promise<NodeJS.ProcessEnv> {
    const { workspace, cluster } = this;
    const west = new ProductionCluster(workspace.nested('west'), this.#options);
    await west.create(WEST);
    const { ROLLCALL_ENDPOINTS: from, ROLLCALL_TOKEN: token } = west.environmentOf('callers', WEST);
    const credentials = ['--from-tls-ca', west.ca, '--from-token-file', token];
    const mirror = workspace.rollcall(`mirror rollcall --name west --from ${from}`, ...credentials);
    workspace.spawn('mirror', mirror, cluster.environmentOf('services', VOTERS));
    return west.environmentOf('services', WEST);
  }

  /** Replaces the instances, unless they are of this release. */
  async deploy({ flags, count }: Release): Promise<void> {
    const old = this.fleet.instances;
    if (old.length === count && old.every((one) => one.flags === flags)) return;
    await this.untilUsed(await this.fleet.add(flags, count));
    await this.fleet.stop(old);
  }

  /**
   * Replaces both instances without regard for the callers, so one that misses the changes has none
   * left. The first drain begins at once, before any client can have noticed a fault.
   */
  async replaceInstances(): Promise<void> {
    const { fleet } = this;
    const { instances } = fleet;
    await Promise.all([
      fleet.stop(instances.slice(0, 1)),
      fleet.add(USUAL.flags, USUAL.count).then(() => fleet.stop(instances.slice(1))),
    ]);
  }

  /** Kills the instances, and resolves once every caller must know that. */
  crash(instances: readonly Instance[]): Promise<void> {
    return this.callers.detectingCrash(() => this.fleet.crash(instances));
  }

  /** Replaces one instance, to show that no caller merely lives on its last list. */
  async confirmRecovery(): Promise<void> {
    const oldest = this.fleet.instances.slice(0, 1);
    await this.untilUsed(await this.fleet.add(oldest[0]?.flags ?? USUAL.flags, 1));
    await this.fleet.stop(oldest);
  }

  async untilUsed(instances: readonly Server[]): Promise<void> {
    const ids = instances.map(({ id }) => id);
    const lagging = (): string => this.callers.notUsing(ids).join(', ');
    const options = { what: 'the callers', timeoutMs: FOLLOW_MS, everyMs: 250 };
    await pollUntil(() => lagging() === '', options).catch(() => {
      throw new ViolationError('G24', `${lagging()} did not use the new ${ids.join(' or ')}`);
    });
  }

  /**
   * A fault proves nothing about clients of another node, so the other nodes reject every caller and
   * instance until it has moved to the first.
   */
  async gatherClients(): Promise<void> {
    const elsewhere = (): readonly string[] => [
      ...this.callers.notAt(FIRST_NODE),
      ...this.fleet.instances.flatMap(({ id, program }) =>
        isConnected(program.pid, FIRST_NODE) ? [] : [id],
      ),
    ];
    const { tcp, udp } = FROM_CLIENTS;
    const rules = [`${tcp} -j REJECT --reject-with tcp-reset`, `${udp} -j REJECT`];
    await filtering(VOTERS.slice(1), rules, () =>
      pollUntil(() => elsewhere().length === 0, {
        what: `all clients to use ${FIRST_NODE}`,
        timeoutMs: TIMEOUT_MS,
        everyMs: 250,
        explain: () => `elsewhere: ${elsewhere().join(', ')}`,
      }),
    );
    this.workspace.note(`all clients use ${FIRST_NODE}`);
  }
}
