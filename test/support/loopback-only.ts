// Variables that keep the probes of real nodes on this host. A node connects to the address of a
// failed instance, and tests make most addresses up.

/** Nodes inherit this from the test runner. Probes of other addresses end without a packet. */
export const LOOPBACK_TARGETS = { ROLLCALL_CHECK_TARGETS: '127.0.0.0/8,::1' } as const;

/**
 * A node resolves a host name before it applies its targets. With no attempts, glibc reads the
 * hosts file and sends no query. Suites set this only for nodes, because they install packages.
 */
export const NO_DNS_QUERIES = { RES_OPTIONS: 'attempts:0' } as const;
