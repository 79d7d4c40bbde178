// Joins an empty node to an existing cluster: retries the request until the node is added, connects
// to the members in the response, and lets the leader replicate the log. The request is idempotent
// for one data directory, so a node that restarts midway simply starts over.
import { messageOf } from '../../../shared/lib/errors.ts';
import type { NodeOptions } from '../../ports/registry-node.ts';
import type { Environment } from '../runtime/environment.ts';
import type { Peers } from '../peers/peers.ts';
import type { Streams } from '../loop/streams.ts';

interface Context extends Pick<Environment, 'self' | 'clock' | 'log'> {
  readonly peers: Peers;
  readonly streams: Streams;
}

const RETRY_MS = 1000;

export class JoinRequest {
  readonly #node: Context;
  readonly #join: NonNullable<NodeOptions['join']>;
  #added = false;
  #failure = '';
  #cancel = (): void => undefined;
  #stopped = false;

  constructor(node: Context, join: NonNullable<NodeOptions['join']>) {
    this.#node = node;
    this.#join = join;
  }

  /** Describes what the join is waiting for. */
  get problem(): string {
    if (this.#added) return "this node was added as a learner and is waiting for the leader's log";
    const message = 'this node is requesting to join the cluster as a learner';
    return this.#failure === '' ? message : `${message}, and was rejected: ${this.#failure}`;
  }

  request(): void {
    if (this.#stopped) return;
    const { self, peers, streams, log, clock } = this.#node;
    this.#join(self).then(
      (members) => {
        if (this.#stopped) return;
        log.info({ event: 'joined', members: members.map(({ nodeId }) => nodeId) });
        this.#added = true;
        peers.joining(members);
        streams.connect();
      },
      (error: unknown) => {
        if (this.#stopped) return;
        const message = messageOf(error);
        if (message !== this.#failure) log.warn({ event: 'join_refused', detail: message });
        this.#failure = message;
        this.#cancel = clock.after(RETRY_MS, () => this.request());
      },
    );
  }

  /** Called when the log lists this node as a member, or on shutdown. */
  stop(): void {
    this.#stopped = true;
    this.#cancel();
  }
}
