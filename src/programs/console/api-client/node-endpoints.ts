// The members' HTTP endpoints: the node that served the page, and the other members listed in its
// status response.
import type { NodeStatus } from '../model/messages.ts';

export interface NodeEndpoint {
  /** '' until the node has reported its ID, and for a load balancer. */
  readonly nodeId: string;
  /** Ends with a slash. */
  readonly url: string;
}

export class NodeEndpoints {
  readonly #pageUrl: string;
  /** The node at the page's URL, or '' once several nodes have responded there. */
  #pageNodeId: string | undefined;
  /** The current endpoint is first. */
  #all: readonly [NodeEndpoint, ...NodeEndpoint[]];

  constructor(pageUrl: string) {
    this.#pageUrl = pageUrl;
    this.#all = [{ nodeId: '', url: pageUrl }];
  }

  get current(): NodeEndpoint {
    return this.#all[0];
  }

  get all(): readonly NodeEndpoint[] {
    return this.#all;
  }

  /** Fails over to the next endpoint and moves the current one to the end. */
  failOver(): void {
    const [first, ...others] = this.#all;
    const [next, ...rest] = [...others, first];
    if (next !== undefined) this.#all = [next, ...rest];
  }

  select(node: NodeEndpoint): void {
    this.#all = [node, ...this.#all.filter(({ url }) => url !== node.url)];
  }

  /** Updates the endpoints from the current node's member list. */
  update({ node_id: nodeId, members }: NodeStatus): void {
    const { url } = this.current;
    const pageUrl = this.#pageUrl;
    if (url === pageUrl) this.#pageNodeId = (this.#pageNodeId ?? nodeId) === nodeId ? nodeId : '';
    // The page's URL replaces the advertised address of its node, which may be unreachable.
    const page = { nodeId: this.#pageNodeId ?? '', url: pageUrl };
    const { protocol } = new URL(pageUrl);
    const advertised = members
      .filter((member) => member.node_id !== page.nodeId)
      .flatMap(({ node_id, http_address: address }) =>
        // The current node reports no address for a member that it cannot reach.
        address === ''
          ? this.#all.filter((known) => known.nodeId === node_id)
          : [{ nodeId: node_id, url: `${protocol}//${address}/` }],
      );
    // A load balancer gets a second attempt, which it sends to another node.
    const retry = this.#pageNodeId === '' ? [page] : [];
    // Reordering is safe: order matters only during failover, when no status arrives.
    this.#all = [page, ...retry, ...advertised.filter((one) => one.url !== pageUrl)];
    if (url !== pageUrl) this.select({ nodeId, url });
  }
}
