// The members' HTTP endpoints: the node that served the page, and the other members listed in its
// status response.
import type { NodeStatus } from '../model/messages.ts';

export interface NodeEndpoint {
  /** '' until the node has reported its ID. */
  readonly nodeId: string;
  /** Ends with a slash. */
  readonly url: string;
}

export class NodeEndpoints {
  readonly #pageUrl: string;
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

  byId(nodeId: string): NodeEndpoint | undefined {
    return this.#all.find((endpoint) => endpoint.nodeId === nodeId);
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
    const others = members
      .filter((member) => member.node_id !== nodeId)
      .flatMap(({ node_id, http_address: address }): readonly NodeEndpoint[] => {
        const known = this.byId(node_id);
        // Keep a member's known URL if no address is reported (the current node cannot reach that
        // member). Also keep it if it is the page's own URL, whose host name may differ from the
        // advertised one.
        if (known !== undefined && (address === '' || known.url === this.#pageUrl)) return [known];
        const { protocol } = new URL(this.#pageUrl);
        return address === '' ? [] : [{ nodeId: node_id, url: `${protocol}//${address}/` }];
      });
    // Reordering is safe: order matters only during failover, when no status arrives.
    this.#all = [{ nodeId, url }, ...others];
  }
}
