// Watchers that know only one node, and so keep their old state while it is down. Each node reports
// their number to the others, which make drains wait for them in its absence
// (docs/design/integrations.md).
import type { NodeId } from '../../../shared/lib/ids.ts';
import type { Hello } from '../../ports/peer-protocol.ts';
import type { PeerOutbox } from '../peers/peer-outbox.ts';
import type { Peers } from '../peers/peers.ts';
import type { Component } from '../runtime/component.ts';
import type { Environment } from '../runtime/environment.ts';
import type { MembershipView } from '../runtime/membership.ts';
import { type StateHolder, type StateHolders, unknownWatchers } from '../watches/holders.ts';

interface Context extends Pick<Environment, 'clock'> {
  readonly membership: MembershipView;
  readonly peers: Peers;
  readonly outbox: PeerOutbox;
  readonly holders: StateHolders;
}

interface Report {
  readonly count: number;
  /** The handshake of the stream on which it arrived. */
  readonly hello: Hello | undefined;
}

interface Remote {
  /** The last report with which all of the member's watchers were connected. */
  complete: Report;
  latest: Report;
  /** When the member was connected again after `complete`. */
  returnedMs: number | undefined;
  readonly holder: StateHolder;
}

/** A node ends its streams before it exits, which must not look as if their clients had left. */
const LINGER_MS = 10_000;
/** In case a report was lost. */
const RESEND_MS = 10_000;
/** Longer than gRPC's longest backoff. A watcher that has not returned by then has exited. */
const RETURN_MS = 150_000;

export class PinnedWatchers implements Component {
  readonly #node: Context;
  readonly #remotes = new Map<NodeId, Remote>();
  readonly #sent = new Map<NodeId, Report>();
  #open = 0;
  /** What is reported: the highest recent value of `#open`. */
  #count = 0;
  #lingersUntilMs = 0;
  #resendAtMs = Number.POSITIVE_INFINITY;

  constructor(node: Context) {
    this.#node = node;
  }

  /** Counts a watcher of this node until the returned function is called. */
  add(): () => void {
    const { clock } = this.#node;
    this.#count = Math.max(this.#count, ++this.#open);
    this.#resendAtMs = Math.min(this.#resendAtMs, clock.now());
    return () => {
      if (this.#open-- === this.#count) this.#lingersUntilMs = clock.now() + LINGER_MS;
    };
  }

  onReport(from: NodeId, count: number): void {
    const latest = { count, hello: this.#node.peers.helloOf(from) };
    const remote = this.#remotes.getOrInsertComputed(from, () => ({
      complete: latest,
      latest,
      returnedMs: undefined,
      holder: unknownWatchers(`xDS clients that know only node ${from} have not reconnected`),
    }));
    remote.latest = latest;
    if (latest.hello === remote.complete.hello || count >= remote.complete.count)
      remote.complete = latest;
  }

  tick(nowMs: number): void {
    if (nowMs >= this.#lingersUntilMs) this.#count = this.#open;
    // A node that never had such a watcher sends nothing.
    if (Number.isFinite(this.#resendAtMs)) this.#report(nowMs);
    const { holders, membership } = this.#node;
    for (const [peer, remote] of this.#remotes) {
      const isMember = membership.record?.members.some(({ nodeId }) => nodeId === peer) === true;
      if (!isMember) this.#remotes.delete(peer);
      if (!isMember || !this.#hasMissing(peer, remote, nowMs)) holders.ended(remote.holder);
      else if (!holders.isTracked(remote.holder)) holders.joined(remote.holder);
    }
  }

  #hasMissing(peer: NodeId, remote: Remote, nowMs: number): boolean {
    const hello = this.#node.peers.helloOf(peer);
    const isNewStream = hello !== undefined && hello !== remote.complete.hello;
    remote.returnedMs = isNewStream ? (remote.returnedMs ?? nowMs) : undefined;
    if (nowMs >= (remote.returnedMs ?? nowMs) + RETURN_MS)
      remote.complete = remote.latest.hello === hello ? remote.latest : { count: 0, hello };
    return remote.complete.count > 0 && hello !== remote.complete.hello;
  }

  #report(nowMs: number): void {
    const { membership, peers, outbox } = this.#node;
    if (nowMs >= this.#resendAtMs) {
      this.#sent.clear();
      this.#resendAtMs = nowMs + RESEND_MS;
    }
    const count = this.#count;
    for (const { nodeId } of membership.record?.members ?? []) {
      const [hello, sent] = [peers.helloOf(nodeId), this.#sent.get(nodeId)];
      if (!peers.isConnected(nodeId)) continue;
      if (sent?.count === count && sent.hello === hello) continue;
      this.#sent.set(nodeId, { count, hello });
      outbox.add(nodeId, { kind: 'pinnedReport', count });
    }
  }
}
