// The options of the Node runtime for a server. cluster/entrypoint.sh sets the same.

/** On a large host, Node 24 would give the young generation four times as much (docs/adr/0062). */
export const SERVER_NODE_OPTIONS = '--max-semi-space-size=16';

/** The value of NODE_OPTIONS for a server. Inherited options come last, and so take precedence. */
export const serverNodeOptions = (inherited = ''): string =>
  `${SERVER_NODE_OPTIONS} ${inherited}`.trimEnd();
