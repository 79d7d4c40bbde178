// The DNS server of the container engine in which this node runs, and what follows from its answers.

/**
 * - `resolves`: the container has the address.
 * - `absent`: it has another address or none, or belongs to another engine.
 * - `unavailable`: the server does not respond, as while the engine restarts.
 * - `foreign`: this node is in no container network that contains the address.
 */
export type EngineAnswer = 'resolves' | 'absent' | 'unavailable' | 'foreign';

/** Looks up a container's short id, without a cache. Never rejects. */
export type EngineDns = (containerId: string, address: string) => Promise<EngineAnswer>;

/** The services that list a container whose address this node cannot confirm. */
export interface WithheldServices {
  has(namespace: string, service: string): boolean;
  /** For caches of lists. Returns a function that removes the listener. */
  onAdded(listener: () => void): () => void;
}
