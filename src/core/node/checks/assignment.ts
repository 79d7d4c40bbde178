// Assigns instances to checking nodes by rendezvous hashing. Every node computes the same owner
// from the list of checkers, and when a node leaves or joins, only its own instances move.
import type { NodeId } from '../../../shared/lib/ids.ts';

/** An assignment as issued by the leader of a term. */
export interface AssignmentSpec {
  readonly term: number;
  /** Increases with each change within the term. */
  readonly number: number;
  readonly checkers: readonly NodeId[];
  /**
   * True if no checker can reach any instance. The checkers' results count anyway, because no other
   * node could do better.
   */
  readonly allPartitioned: boolean;
}

export class Assignment {
  readonly spec: AssignmentSpec;
  readonly #checkers: readonly { readonly nodeId: NodeId; readonly hash: number }[];

  constructor(spec: AssignmentSpec) {
    this.spec = spec;
    this.#checkers = spec.checkers.map((nodeId) => ({ nodeId, hash: hashKey(nodeId) }));
  }

  /** `instance` is the hash of the instance's key. Returns undefined if there are no checkers. */
  ownerOf(instance: number): NodeId | undefined {
    let owner: NodeId | undefined;
    let highest = -1;
    for (const { nodeId, hash } of this.#checkers) {
      const weight = mix(hash ^ instance);
      if (weight <= highest) continue;
      highest = weight;
      owner = nodeId;
    }
    return owner;
  }

  matches({ term, number }: Pick<AssignmentSpec, 'term' | 'number'>): boolean {
    return this.spec.term === term && this.spec.number === number;
  }
}

/** The hash that determines which node checks an instance. */
export const instanceHash = (instance: {
  readonly namespace: string;
  readonly instanceId: string;
}): number => hashKey(`${instance.namespace}/${instance.instanceId}`);

/** A 32-bit hash that is the same on every node and in every version: FNV-1a, then `mix`. */
export function hashKey(text: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < text.length; at++) {
    hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
  }
  return mix(hash);
}

/** The MurmurHash3 finalizer: each output bit depends on all input bits. */
function mix(value: number): number {
  let hash = Math.imul(value ^ (value >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}
