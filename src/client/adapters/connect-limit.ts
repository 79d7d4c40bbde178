// How long a connection attempt may take while the call could move to another instance
// (docs/reference/client-protocol.md, "Requests").

const CONNECT_LIMIT_MS = 500;

/** `remainingMs` is Infinity if the call's limit is unknown. Returns a function that cancels. */
export function afterConnectLimit(remainingMs: number, callback: () => void): () => void {
  let immediate: NodeJS.Immediate | undefined;
  // After a pause of this process, timers fire before pending 'connect' events.
  const timer = setTimeout(
    () => (immediate = setImmediate(callback)),
    Math.max(1, Math.min(CONNECT_LIMIT_MS, remainingMs / 2)),
  ).unref();
  return () => {
    clearTimeout(timer);
    clearImmediate(immediate);
  };
}
