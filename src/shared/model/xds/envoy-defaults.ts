// Settings for Envoy, from the xDS server or the bootstrap file, with Envoy's field names.

/** The highest value that grpc-java reads as positive. */
export const UNLIMITED = 2 ** 31 - 1;

/** Lifts the default circuit breakers: 1024 concurrent calls or connections, and 3 retries. */
export const circuitBreakers = (wrap: (value: number) => unknown): object => ({
  thresholds: [
    Object.fromEntries(
      ['max_connections', 'max_pending_requests', 'max_requests', 'max_retries'].map((name) => [
        name,
        wrap(UNLIMITED),
      ]),
    ),
  ],
});

/** Envoy calls a crashed instance until it is removed, so requests that were not sent are retried. */
export const UNSENT_RETRY = { on: 'connect-failure,refused-stream', count: 2 } as const;

/** Sends a retry to another instance, also in another zone. `typed` builds an extension's Any. */
export const retryElsewhere = (typed: (type: string, fields?: object) => object): object => ({
  host_selection_retry_max_attempts: 100,
  retry_host_predicate: [
    {
      name: 'envoy.retry_host_predicates.previous_hosts',
      typed_config: typed('retry.host.previous_hosts.v3.PreviousHostsPredicate'),
    },
  ],
  retry_priority: {
    name: 'envoy.retry_priorities.previous_priorities',
    typed_config: typed('retry.priority.previous_priorities.v3.PreviousPrioritiesConfig', {
      update_frequency: 1,
    }),
  },
});

/** The key in `node.metadata` of the comma-separated clusters that replace those of wildcard CDS. */
export const CLUSTERS_KEY = 'rollcall.clusters';
