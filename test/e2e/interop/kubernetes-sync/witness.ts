// A watcher on each side that records every state in which a live endpoint is not in rotation.
import { readFileSync } from 'node:fs';
import { watch } from '../../../../src/client/index.ts';
import { KubernetesClient } from '../../../../src/integrations/kubernetes/api-client.ts';
import { type Slice, SLICES } from '../../../../src/integrations/kubernetes/objects.ts';
import { Reflector } from '../../../../src/integrations/kubernetes/reflector.ts';
import { systemRuntime } from '../../../../src/programs/server/system-clock.ts';
import type { Environment } from './environment.ts';

export interface LiveEndpoints {
  readonly service: string;
  /** The id of a pod's record. */
  readonly record: string;
  /** The address of an instance in the mirror's slices. */
  readonly address: string;
}

export class Witness implements AsyncDisposable {
  readonly violations: string[] = [];
  /** The states that each watcher has checked. */
  readonly checked = { rollcall: 0, kubernetes: 0 };
  readonly #stop = new AbortController();
  readonly #running: Promise<unknown>;

  constructor(environment: Environment, live: LiveEndpoints) {
    this.#running = Promise.all([
      this.#watchRollcall(environment, live),
      this.#watchKubernetes(environment, live),
    ]);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stop.abort();
    await this.#running;
  }

  async #watchRollcall({ client }: Environment, { service, record }: LiveEndpoints): Promise<void> {
    const options = {
      selector: { services: [service] },
      resumeToken: '',
      signal: this.#stop.signal,
    };
    let generation: string | undefined;
    for await (const { changes, reset } of watch(client, options)) {
      if (changes.length > 0) this.checked.rollcall++;
      const change = changes.find(({ instance }) => instance?.instance_id === record);
      if (change === undefined && !reset) continue;
      // A record that was removed and registered again in between has another generation.
      generation ??= change?.instance?.generation;
      const isIntact =
        change?.instance?.status === 'HEALTHY' && change.instance.generation === generation;
      if (!isIntact) this.violations.push(`${record}: ${JSON.stringify(change)}`);
    }
  }

  async #watchKubernetes(
    { kubernetes }: Environment,
    { service, address }: LiveEndpoints,
  ): Promise<void> {
    const ca = readFileSync(kubernetes.caFile, 'utf8');
    const api = new KubernetesClient({
      url: kubernetes.url,
      token: () => kubernetes.token,
      tls: () => ({ ca }),
    });
    let slices: readonly Slice[] = [];
    const check = (now: readonly Slice[]): void => {
      slices = now;
      this.checked.kubernetes++;
      const endpoints = now.flatMap((slice) => slice.endpoints);
      if (endpoints.some((one) => one.address === address && one.state === 'ready')) return;
      this.violations.push(`${address}: ${JSON.stringify(endpoints)}`);
    };
    const without = ({ name }: Slice): readonly Slice[] =>
      slices.filter((one) => one.name !== name);
    const store = {
      replace: check,
      put: (slice: Slice) => check([...without(slice), slice]),
      remove: (slice: Slice) => check(without(slice)),
    };
    const labelSelector = `kubernetes.io/service-name=${service},rollcall/mirror`;
    const collection = { resource: SLICES, namespace: 'default', labelSelector };
    // Retries sooner than the mirror, so that it is watching again before the mirror writes.
    const reflector = new Reflector(collection, store, {
      api,
      runtime: systemRuntime,
      retryMs: 10,
    });
    await reflector.run(this.#stop.signal, () => undefined).finally(() => api.close());
  }
}
