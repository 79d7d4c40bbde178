// Builds the resources that carry a service's call policy: listeners, routes and clusters.
import {
  type CallPolicy,
  DEFAULT_EJECTION_MS,
  IDEMPOTENT_METHODS,
  NO_POLICY,
} from '../../shared/model/routing/call-policy.ts';
import {
  circuitBreakers,
  retryElsewhere,
  UNSENT_RETRY,
} from '../../shared/model/xds/envoy-defaults.ts';
import { encode, type Resource, resourceOf } from './encode.ts';
import { TYPE_PREFIX } from './resource-types.ts';

const MANAGER = 'filters.network.http_connection_manager.v3.HttpConnectionManager';
const PROTOCOL_OPTIONS = 'upstreams.http.v3.HttpProtocolOptions';
const EDS = 3;
const API_V3 = 2;
/** Spreads five attempts over about 600 ms, because a gRPC retry may pick the same instance. */
const GRPC_BACKOFF_MS = 40;
/** With 30 % ordinary errors, at most one sample in 15,000 of this size exceeds this percentage. */
const GRPC_MIN_SAMPLE = 8;
const GRPC_FAILURE_PERCENT = 90;
/** Eight calls per second fill any sample. */
const GRPC_INTERVAL_MS_PER_CALL = 125;
/** Two calls per second fill the smallest sample. */
const GRPC_LOW_RATE_INTERVAL_MS = 4000;
/** gRPC's C core ends a call 1 to 2 s before a configured timeout (grpc/grpc#40633). */
const C_CORE_EARLY_MS = 2000;
/**
 * Envoy's timeout starts only when the request ends, so streams need a limit of their own. It comes
 * later, so that a unary call still ends with the timeout's status.
 */
const ENVOY_STREAM_EXTRA_MS = 500;

export interface ClientKind {
  readonly isGrpc: boolean;
  readonly isCCore: boolean;
}

const uint = (value: number): object => ({ value });
const duration = (ms: number): object => ({
  seconds: Math.floor(ms / 1000),
  nanos: (ms % 1000) * 1e6,
});

const streamLimit = (ms: number): object => ({
  max_stream_duration: { max_stream_duration: duration(ms) },
});

const typed = (type: string, fields?: object): object => ({
  type_url: `${TYPE_PREFIX}extensions.${type}`,
  value: fields && encode(type.slice(type.lastIndexOf('.') + 1), fields),
});

const routeConfig = (name: string, routes: readonly object[]): object => ({
  name,
  virtual_hosts: [{ name, domains: ['*'], routes }],
});

/** For gRPC: a listener that routes every call to the cluster of the same name (gRFCs A31, A44). */
function listener(
  name: string,
  { timeoutMs, maxAttempts }: CallPolicy,
  { isCCore }: ClientKind,
): Resource {
  const limitMs = timeoutMs + (isCCore ? C_CORE_EARLY_MS : 0);
  const route = {
    cluster: name,
    ...(timeoutMs > 0 && streamLimit(limitMs)),
    ...(maxAttempts > 1 && {
      retry_policy: {
        retry_on: 'unavailable',
        num_retries: uint(maxAttempts - 1),
        retry_back_off: { base_interval: duration(GRPC_BACKOFF_MS) },
      },
    }),
  };
  const manager = typed(MANAGER, {
    route_config: routeConfig(name, [{ match: { prefix: '' }, route }]),
    http_filters: [{ name: 'router', typed_config: typed('filters.http.router.v3.Router') }],
  });
  return resourceOf('lds', encode('Listener', { name, api_listener: { api_listener: manager } }));
}

const IDEMPOTENT_HEADERS = [
  ...Array.from(IDEMPOTENT_METHODS, (exact) => ({ name: ':method', string_match: { exact } })),
  { name: 'idempotency-key' },
];

/** For Envoy: routes to the cluster of the same name, which differ in what is safe to retry. */
function envoyRoutes(name: string, { timeoutMs, maxAttempts }: CallPolicy): Resource {
  const elsewhere = retryElsewhere(typed);
  const route = (match: object, retries: number, ...conditions: readonly string[]): object => ({
    match: { prefix: '', ...match },
    route: {
      cluster: name,
      timeout: duration(timeoutMs),
      ...('grpc' in match && timeoutMs > 0 && streamLimit(timeoutMs + ENVOY_STREAM_EXTRA_MS)),
      retry_policy: {
        ...elsewhere,
        retry_on: [UNSENT_RETRY.on, ...conditions].join(),
        num_retries: uint(retries),
      },
    },
  });
  const retries = maxAttempts - 1;
  const retrying =
    retries > 0
      ? [
          route({ grpc: {} }, retries, 'unavailable', 'gateway-error'),
          ...IDEMPOTENT_HEADERS.map((header) =>
            route({ headers: [header] }, retries, 'gateway-error'),
          ),
        ]
      : timeoutMs > 0
        ? [route({ grpc: {} }, UNSENT_RETRY.count)]
        : [];
  return resourceOf(
    'rds',
    encode('RouteConfiguration', routeConfig(name, [...retrying, route({}, UNSENT_RETRY.count)])),
  );
}

/** By default Envoy uses the downstream request's protocol upstream, so that gRPC stays HTTP/2. */
function protocolOptions(protocol: string): object {
  const [http1, http2] = [{ http_protocol_options: {} }, { http2_protocol_options: {} }];
  if (protocol === '') return { use_downstream_protocol_config: { ...http1, ...http2 } };
  return { explicit_http_config: protocol === 'http' ? http1 : http2 };
}

/**
 * gRPC cannot count consecutive failures, only the percentage of all errors in an interval (gRFC
 * A50). A low setting therefore shortens the interval, and only 1 shrinks the sample
 * (docs/design/routing.md).
 */
function grpcSample(failures: number): { readonly calls: number; readonly intervalMs: number } {
  const calls = failures === 1 ? 1 : Math.max(failures, GRPC_MIN_SAMPLE);
  const lowRateMs = Math.min(1000 * (failures - 1), GRPC_LOW_RATE_INTERVAL_MS);
  return { calls, intervalMs: Math.max(GRPC_INTERVAL_MS_PER_CALL * calls, lowRateMs) };
}

function outlierDetection({ ejectionFailures, ejectionMs }: CallPolicy, isGrpc: boolean): object {
  const common = {
    base_ejection_time: duration(ejectionMs || DEFAULT_EJECTION_MS),
    enforcing_success_rate: uint(0),
  };
  if (!isGrpc) {
    return {
      ...common,
      interval: duration(1000),
      consecutive_5xx: uint(ejectionFailures),
      max_ejection_percent: uint(50),
    };
  }
  const { calls, intervalMs } = grpcSample(ejectionFailures);
  return {
    ...common,
    interval: duration(intervalMs),
    // gRPC checks this before it ejects one more, so it also ejects at most half.
    max_ejection_percent: uint(33),
    failure_percentage_threshold: uint(GRPC_FAILURE_PERCENT),
    enforcing_failure_percentage: uint(100),
    failure_percentage_minimum_hosts: uint(1),
    failure_percentage_request_volume: uint(calls),
  };
}

const clusterFields = (policy: CallPolicy, isGrpc: boolean): Buffer =>
  encode('Cluster', {
    type: EDS,
    eds_cluster_config: { eds_config: { ads: {}, resource_api_version: API_V3 } },
    // grpc-js ignores an update that only adds outlier detection, so another value changes with it.
    circuit_breakers: circuitBreakers((limit) => uint(limit - Math.sign(policy.ejectionFailures))),
    outlier_detection: policy.ejectionFailures > 0 ? outlierDetection(policy, isGrpc) : undefined,
    typed_extension_protocol_options: {
      [`envoy.extensions.${PROTOCOL_OPTIONS}`]: typed(
        PROTOCOL_OPTIONS,
        protocolOptions(policy.protocol),
      ),
    },
  });

let defaultFields: Buffer | undefined;

function cluster(name: string, policy: CallPolicy, { isGrpc }: ClientKind): Resource {
  const fields =
    policy === NO_POLICY
      ? (defaultFields ??= clusterFields(policy, isGrpc))
      : clusterFields(policy, isGrpc);
  return resourceOf('cds', encode('Cluster', { name }), fields);
}

export const POLICY_RESOURCES = { lds: listener, rds: envoyRoutes, cds: cluster } as const;
