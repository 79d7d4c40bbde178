// Tells a member whose process has ended from one that is only unreachable, and which may still
// serve its clients (docs/design/watches-and-drains.md).
import type { NodeId } from '../../../shared/lib/ids.ts';
import type { Hello, Member } from '../../ports/peer-protocol.ts';
import type { Peers } from '../peers/peers.ts';
import type { Environment } from '../runtime/environment.ts';

interface Context extends Pick<Environment, 'clock' | 'options'> {
  readonly peers: Peers;
}

/** After a shutdown, watchers reconnect within 5 s, and DNS responses expire within 6 s. */
const ANNOUNCED_MS = 6000;
/**
 * A firewall can refuse connections too. After this long, Rollcall and xDS clients have left a node
 * that is not current, even if it still runs.
 */
const REFUSED_MS = 10_000;
const DIAL_INTERVAL_MS = 500;
/** Connections to a frozen process pile up in its accept queue, so it is dialled less often. */
const ACCEPTED_INTERVAL_MS = 3000;

interface Absence {
  /** When the member's clients will have moved, if it announced its shutdown. */
  announcedUntilMs: number;
  /** The same, if it has refused every connection since some time. */
  refusedUntilMs: number;
  nextDialMs: number;
  /** The handshake of the stream on which the member announced its shutdown. */
  closing?: Hello | undefined;
}

export class StopDetector {
  readonly #node: Context;
  readonly #absences = new Map<NodeId, Absence>();

  constructor(node: Context) {
    this.#node = node;
  }

  /** The member has ended its watches and is about to exit. */
  onShutdownNotice(from: NodeId): void {
    const absence = this.#absenceOf(from);
    absence.announcedUntilMs = this.#node.clock.now() + ANNOUNCED_MS;
    absence.closing = this.#node.peers.helloOf(from);
  }

  /** Forgets the members that are connected or gone. A notice arrives before its stream closes. */
  prune(members: readonly Member[], nowMs: number): void {
    for (const [peer, { announcedUntilMs, closing }] of this.#absences) {
      const hello = this.#node.peers.helloOf(peer);
      const isBack = hello !== undefined && (hello !== closing || nowMs >= announcedUntilMs);
      if (isBack || !members.some(({ nodeId }) => nodeId === peer)) this.#absences.delete(peer);
    }
  }

  /**
   * Whether the process of this disconnected member ended so long ago that its watchers have moved
   * and its DNS responses have expired. Call it repeatedly, because it also gathers the evidence.
   */
  hasStopped(member: Member, nowMs: number): boolean {
    const absence = this.#absenceOf(member.nodeId);
    if (nowMs >= absence.nextDialMs) void this.#dial(member, absence);
    return nowMs >= Math.min(absence.announcedUntilMs, absence.refusedUntilMs);
  }

  /** Called when this node stops leading, because it then stops dialling. */
  forgetRefusals(): void {
    for (const absence of this.#absences.values()) absence.refusedUntilMs = Infinity;
  }

  #absenceOf(peer: NodeId): Absence {
    return this.#absences.getOrInsertComputed(peer, () => ({
      announcedUntilMs: Infinity,
      refusedUntilMs: Infinity,
      nextDialMs: -Infinity,
    }));
  }

  async #dial({ nodeId, clientAddress }: Member, absence: Absence): Promise<void> {
    const { clock, options, peers } = this.#node;
    const peerAddress = peers.dialTargets(undefined).find((one) => one.nodeId === nodeId)?.address;
    absence.nextDialMs = Infinity;
    if (options.tryConnect === undefined || peerAddress === undefined) return;
    const peerPort = await options.tryConnect(peerAddress);
    // The client address may be unreachable from here (NAT), so it can only prove the opposite.
    const isRefused =
      peerPort === 'refused' && (await options.tryConnect(clientAddress)) !== 'accepted';
    const nowMs = clock.now();
    absence.refusedUntilMs = isRefused
      ? Math.min(absence.refusedUntilMs, nowMs + REFUSED_MS)
      : Infinity;
    absence.nextDialMs =
      nowMs + (peerPort === 'accepted' ? ACCEPTED_INTERVAL_MS : DIAL_INTERVAL_MS);
  }
}
