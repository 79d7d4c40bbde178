// The age of a node's state: how long ago it was known to include every acknowledged write
// (docs/design/watches-and-drains.md). Nodes report it, and clients act on it.

/** The age of a state that was never confirmed: the largest uint32. */
export const UNKNOWN_AGE_MS = 4_294_967_295;

/** A client looks for another node above this age. An election with default timers is shorter. */
export const STALE_AFTER_MS = 3000;
