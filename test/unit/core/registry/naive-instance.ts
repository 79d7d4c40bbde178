// An instance of the reference model, and its status.
import {
  decodeInstance,
  type Holder,
  type RegisterItem,
  type RecordedResult,
  type Lifecycle,
  type Status,
} from '../../../../src/core/registry/index.ts';
import { deriveStatus } from '../../../../src/core/registry/instance/status.ts';
import { rev } from './fixtures.ts';

export interface NaiveInstance {
  readonly namespace: string;
  readonly serviceName: string;
  readonly instanceId: string;
  readonly body: string;
  readonly host: string;
  readonly port: number;
  readonly agent: string;
  /** The reason while the agent is in maintenance mode. */
  readonly agentReason: string | undefined;
  readonly lifecycle: Lifecycle;
  readonly maintenance: boolean;
  readonly removeAtMs: number | undefined;
  /** By check name; undefined until the first verdict. */
  readonly verdicts: ReadonlyMap<string, RecordedResult | undefined>;
  readonly failingSinceMs: number | undefined;
  readonly status: Status;
  readonly generation: number;
  readonly revision: number;
  readonly registeredAtMs: number;
}

type StatusInputs = Pick<
  NaiveInstance,
  'lifecycle' | 'maintenance' | 'agentReason' | 'removeAtMs' | 'verdicts'
>;

export function statusOf(inputs: StatusInputs): Status {
  const { lifecycle, maintenance, removeAtMs, verdicts, agentReason } = inputs;
  const checks = Array.from(verdicts, ([name, result]) => ({ name, result }));
  const fails = checks.some(({ result }) => result?.status === 'unhealthy');
  const failingSinceMs = fails || agentReason !== undefined ? 0 : undefined;
  return deriveStatus(lifecycle, maintenance, { removeAtMs, checks, failingSinceMs });
}

export function holderOf(instance: NaiveInstance): Holder {
  const { namespace, instanceId, serviceName, host, port, generation } = instance;
  return { namespace, instanceId, serviceName, host, port, generation: rev(generation) };
}

/** Whether the instance keeps its id from an unconditional registration, from level 23 on. */
export function keepsId(instance: NaiveInstance, item: RegisterItem): boolean {
  if (instance.serviceName === item.serviceName || instance.removeAtMs !== undefined) return false;
  return instance.agent === '' || instance.agent !== decodeInstance(item.body).origin?.agent;
}
