// The registry interface that the SDK depends on, implemented by the cluster client and by fakes.
import type { Change__Output } from '../../shared/schema/gen/rollcall/v1/Change.ts';
import type { StatusResponse__Output } from '../../shared/schema/gen/rollcall/v1/StatusResponse.ts';
import type { WatchResponse__Output } from '../../shared/schema/gen/rollcall/v1/WatchResponse.ts';
import type { RegistryClient } from './registry-client.ts';
import { watch, type WatchOptions } from './watch/watch.ts';

/** Calls reject with ClientError. */
export interface RegistryCalls extends Pick<RegistryClient, CallName> {
  status(endpoint: string, timeoutMs: number): Promise<NodeStatus>;
}

type NodeStatus = Pick<StatusResponse__Output, 'node_id' | 'members'>;

type CallName =
  | 'endpoints'
  | 'timeoutMs'
  | 'runtime'
  | 'register'
  | 'registerBatch'
  | 'deregister'
  | 'heartbeat'
  | 'setStatus'
  | 'reportCheck'
  | 'getInstance'
  | 'listInstances'
  | 'listServices'
  | 'explain'
  | 'history';

export interface RegistryApi extends RegistryCalls {
  /**
   * Returns the instances of a service synchronously. Only the static registry of `fixed()` has
   * this method; without it, the SDK watches the service.
   */
  staticState?(service: string): readonly Change__Output[];
  close(): void;
  watch(options: WatchOptions): AsyncGenerator<WatchResponse__Output, void, undefined>;
}

export function createRegistryApi(client: RegistryClient): RegistryApi {
  const { timeoutMs, runtime } = client;
  const { register, registerBatch, deregister, heartbeat, setStatus, reportCheck } = client;
  const { getInstance, listInstances, listServices, explain, history } = client;
  return {
    get endpoints() {
      return client.endpoints;
    },
    timeoutMs,
    runtime,
    register,
    registerBatch,
    deregister,
    heartbeat,
    setStatus,
    reportCheck,
    getInstance,
    listInstances,
    listServices,
    explain,
    history,
    status: (endpoint, limitMs) => client.status(endpoint, limitMs),
    watch: (options) => watch(client, options),
    close: () => client.close(),
  };
}
