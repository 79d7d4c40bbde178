// Runs a check on other members, and runs checks for them. A request names a registered instance and
// no address, so a member probes only what a client could have asked it to check.
import type { NodeId } from '../../../shared/lib/ids.ts';
import { ADDRESS_CHECK } from '../../../shared/model/health/condition.ts';
import type { PeerFrame, ProbeRequest, ProbeResponse } from '../../ports/peer-protocol.ts';
import type { ProbeOutcome } from '../../ports/prober.ts';
import type { InstanceRecord } from '../../registry/index.ts';
import type { PeerOutbox } from '../peers/peer-outbox.ts';
import { PeerRequests } from '../peers/peer-requests.ts';
import type { Peers } from '../peers/peers.ts';
import type { Environment } from '../runtime/environment.ts';
import type { CheckTask } from './check-task.ts';
import { groupsOf, ProbeLimit } from './probe-limit.ts';

interface Context extends Pick<Environment, 'clock' | 'self' | 'firstId'> {
  readonly peers: Peers;
  readonly outbox: PeerOutbox;
}

export type Verdict = Pick<ProbeOutcome, 'result' | 'output'>;

/** How much longer than its probe a member may take to respond. */
const ROUND_TRIP_MS = 500;
/** The concurrent probes for other members that one service may have (see `ProbeLimit`). */
const MAX_SERVED = 2000;
/** In place of a check's name, asks for `waitedMs`. No registered check can have this name. */
export const QUEUE_QUERY = '_queue';
const NO_VERDICT: Verdict = { result: 'unknown', output: '' };

export const hasPassed = ({ result }: Verdict): boolean =>
  result === 'passed' || result === 'warning';

export class PeerProbes {
  readonly #node: Context;
  readonly #probe: (task: CheckTask) => Promise<ProbeOutcome>;
  readonly #requests: PeerRequests<Verdict>;
  readonly #served = new ProbeLimit(MAX_SERVED);

  constructor(node: Context, probe: (task: CheckTask) => Promise<ProbeOutcome>) {
    this.#node = node;
    this.#probe = probe;
    this.#requests = new PeerRequests(node.firstId);
  }

  /** Whether the member is this node, or is connected. */
  canAsk(member: NodeId): boolean {
    const { self, peers } = this.#node;
    return member === self.nodeId || peers.isConnected(member);
  }

  /**
   * Resolves with the first probe that passes. Otherwise resolves with a failure if any member saw
   * one, or else with `unknown`.
   */
  async ask(members: readonly NodeId[], task: CheckTask): Promise<Verdict> {
    const verdicts = members.map((member) => this.#askOne(member, task));
    const passes = new Promise<Verdict>((resolve) => {
      for (const verdict of verdicts) void verdict.then((one) => hasPassed(one) && resolve(one));
    });
    const best = Promise.all(verdicts).then(
      (all) => all.find(hasPassed) ?? all.find(({ result }) => result === 'failed') ?? NO_VERDICT,
    );
    return Promise.race([passes, best]);
  }

  /** `task` is undefined if this node does not know the check, or cannot run it. */
  async serve(
    { id }: ProbeRequest,
    task: CheckTask | undefined,
    reply: (frame: PeerFrame) => void,
  ): Promise<void> {
    const { result, output } = (await (task && this.#probeWithinLimit(task))) ?? NO_VERDICT;
    reply({ kind: 'probeResponse', id, result, output });
  }

  onResponse({ id, result, output }: ProbeResponse): void {
    this.#requests.resolve(id, { result, output });
  }

  tick(nowMs: number): void {
    this.#requests.tick(nowMs);
  }

  /** Resolves with whether the member confirms the address of a container. */
  async confirmsAddress(member: NodeId | undefined, record: InstanceRecord): Promise<boolean> {
    if (member === undefined || member === this.#node.self.nodeId) return false;
    return hasPassed(await this.#request(member, record, { name: ADDRESS_CHECK, timeoutMs: 0 }));
  }

  /** Resolves with how long the checks of an instance have been queued on the member, or 0. */
  async waitedMs(member: NodeId, record: InstanceRecord): Promise<number> {
    const { output } = await this.#request(member, record, { name: QUEUE_QUERY, timeoutMs: 0 });
    return Number(output) || 0;
  }

  #probeWithinLimit(task: CheckTask): Promise<ProbeOutcome> | undefined {
    const groups = groupsOf(task);
    if (!this.#served.fits(groups)) return undefined;
    const probe = this.#probe(task);
    this.#served.count(groups, probe);
    return probe;
  }

  #askOne(member: NodeId, task: CheckTask): Promise<Verdict> {
    if (member === this.#node.self.nodeId) return this.#probe(task);
    return this.#request(member, task.instance.record, task.check);
  }

  async #request(
    member: NodeId,
    { namespace, instanceId, generation }: InstanceRecord,
    { name: check, timeoutMs }: Pick<CheckTask['check'], 'name' | 'timeoutMs'>,
  ): Promise<Verdict> {
    const { clock, outbox } = this.#node;
    const verdict = await this.#requests.request(
      member,
      clock.now() + timeoutMs + ROUND_TRIP_MS,
      (id) =>
        outbox.add(member, { kind: 'probeRequest', id, namespace, instanceId, generation, check }),
    );
    return verdict ?? NO_VERDICT;
  }
}
