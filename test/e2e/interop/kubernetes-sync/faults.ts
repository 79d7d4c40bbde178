// Outages and restarts while a Service is synced in both directions. In each, one pod and one
// instance stay live, and a second of each changes its state.
import { deepStrictEqual, match, ok } from 'node:assert';
import { setTimeout as delay } from 'node:timers/promises';
import {
  EXPORTED,
  IMPORTED,
  podEndpoint,
  serviceObject,
  sliceObject,
} from '../../../support/kubernetes-objects.ts';
import { KubernetesCluster, type KubernetesTools } from '../../../support/kubernetes.ts';
import type { SpawnedProgram } from '../../../support/spawned-program.ts';
import { startApiProxy } from './api-proxy.ts';
import { type Environment, installAccount, vm } from './environment.ts';
import { Witness } from './witness.ts';

/** Several probes of the mirror, and more than its interval between publications of its status. */
const IDLE_MS = 7000;

export class Faults {
  readonly #environment: Environment;
  #mirror: SpawnedProgram;
  #isPodReady = true;
  #isVmReady = true;

  constructor(environment: Environment, mirror: SpawnedProgram) {
    this.#environment = environment;
    this.#mirror = mirror;
  }

  async bothDirections(): Promise<string> {
    const environment = this.#environment;
    await environment.kubernetes.apply(
      serviceObject('cart', { ...EXPORTED, ...IMPORTED }, { selector: { app: 'cart' } }),
    );
    await environment.addPod('cart', 'live', '192.0.2.31');
    await environment.addPod('cart', 'other', '192.0.2.32');
    await environment.register(
      vm('cart', 'vm-live', '192.0.2.41'),
      vm('cart', 'vm-other', '192.0.2.42'),
    );
    await this.#converged();
    return this.#witnessed(async () => {
      await this.#togglePod();
      await this.#toggleVm();
    });
  }

  apiServerRestart(): Promise<string> {
    const { kubernetes, client } = this.#environment;
    return this.#witnessed(async () => {
      if (!this.#isVmReady) await this.#toggleVm();
      await this.#converged();
      await kubernetes.stopApiServer();
      await this.#environment.showsState('disconnected');
      await this.#toggleVm();
      const drain = { timeout_ms: 4000 };
      const response = await client.setStatus({
        instance_id: 'vm-other',
        status: 'STARTING',
        drain,
      });
      deepStrictEqual(
        response.watchers_pending,
        1,
        'a drain waits while the slice cannot be written',
      );
      await kubernetes.startApiServer();
      await this.#togglePod();
    });
  }

  async gone(): Promise<string> {
    const { kubernetes } = this.#environment;
    const token = await kubernetes.kubectl([
      'create',
      'token',
      'rollcall-mirror',
      '-n',
      'rollcall',
    ]);
    using proxy = await startApiProxy(kubernetes, token.trim());
    return await this.#witnessed(async () => {
      await this.#replaceMirror(`--name k8s --from ${proxy.address}`);
      const resume = proxy.pauseWatches();
      await this.#togglePod();
      // The history of a new API server begins after that change.
      await kubernetes.restartApiServer();
      resume();
      await this.#mirror.until('410 Gone for the three watches', () => proxy.gone() >= 3);
      await this.#toggleVm();
      await this.#converged();
      await this.#replaceMirror();
    });
  }

  rollcallOutage(): Promise<string> {
    const { rollcall } = this.#environment;
    return this.#witnessed(async () => {
      await Promise.all(rollcall.nodes.map((node) => node.kill()));
      await this.#togglePod();
      await this.#mirror.prints('the lease was lost');
      for (const node of rollcall.nodes) node.start();
      await this.#environment.showsState('synced');
      await this.#toggleVm();
    });
  }

  killedMirror(): Promise<string> {
    return this.#witnessed(async () => {
      this.#mirror.kill('SIGKILL');
      await this.#togglePod();
      await this.#toggleVm();
      this.#mirror = this.#environment.startMirror();
    });
  }

  /** Each cluster gets the pods of the other one, and neither exports them again. */
  async secondCluster(tools: KubernetesTools): Promise<string> {
    const environment = this.#environment;
    await using second = await KubernetesCluster.start(tools);
    const both = serviceObject('shared', { ...EXPORTED, ...IMPORTED });
    await environment.kubernetes.apply(
      both,
      sliceObject('shared', 'pods', [podEndpoint('p', '192.0.2.51')]),
    );
    await second.apply(both, sliceObject('shared', 'pods', [podEndpoint('p', '192.0.2.52')]));
    using mirror = environment.startMirror(
      `--name second --kubeconfig ${await installAccount(second)}`,
    );
    return await this.#witnessed(async () => {
      await environment.showsEndpoints('shared', '192.0.2.52:8080 ready');
      await environment.showsEndpoints('shared', '192.0.2.51:8080 ready', second);
      await environment.showsInstances('shared', 'k8s:shared:p HEALTHY, second:shared:p HEALTHY');
      await mirror.prints('synced: 1 record');
      await this.#togglePod();
      await this.#toggleVm();
    });
  }

  async #replaceMirror(flags?: string): Promise<void> {
    this.#mirror.kill('SIGTERM');
    deepStrictEqual(await this.#mirror.exited(), 0);
    this.#mirror = this.#environment.startMirror(flags);
    await this.#mirror.prints('synced: ');
  }

  /** Waits for the controller's slice, so that the change is in the API server's history. */
  async #togglePod(): Promise<void> {
    const { kubernetes } = this.#environment;
    const ready = (this.#isPodReady = !this.#isPodReady);
    await kubernetes.runPod({ name: 'other', ip: '192.0.2.32', ready });
    const path = '{.items[*].endpoints[?(@.targetRef.name=="other")].conditions.ready}';
    await this.#environment.shows(String(ready), () =>
      kubernetes.kubectl([
        'get',
        'endpointslices',
        '-o',
        `jsonpath=${path}`,
        '-l',
        'rollcall/export,kubernetes.io/service-name=cart',
      ]),
    );
  }

  async #toggleVm(): Promise<void> {
    this.#isVmReady = !this.#isVmReady;
    const status = this.#isVmReady ? 'HEALTHY' : 'STARTING';
    await this.#environment.client.setStatus({ instance_id: 'vm-other', status });
  }

  async #converged(): Promise<void> {
    const [pod, other] = [this.#isPodReady, this.#isVmReady].map((is) =>
      is ? 'HEALTHY' : 'STARTING',
    );
    const records = `k8s:cart:live HEALTHY, k8s:cart:other ${pod}, vm-live HEALTHY, vm-other ${other}`;
    await this.#environment.showsInstances('cart', records);
    const endpoints = `192.0.2.41:9000 ready, 192.0.2.42:9000 ${this.#isVmReady ? 'ready' : 'unready'}`;
    await this.#environment.showsEndpoints('cart', endpoints);
    await this.#environment.showsState('synced');
  }

  /** Also counts the requests that change nothing, and leaves out the status of the mirrors. */
  async #writes(): Promise<string> {
    const { kubernetes, client } = this.#environment;
    const metrics = await kubernetes.kubectl(['get', '--raw', '/metrics']);
    const requests = metrics.match(
      /^apiserver_request_total.*"endpointslices".*"(APPLY|DELETE)".*/gm,
    );
    const { instances } = await client.listInstances({
      selector: { services: ['cart', 'shared'] },
    });
    const text = [...(requests ?? []), ...instances.map(({ revision }) => revision)].join('\n');
    match(text, /APPLY/);
    return text;
  }

  async #witnessed(fault: () => Promise<void>): Promise<string> {
    const live = { service: 'cart', record: 'k8s:cart:live', address: '192.0.2.41' };
    await using witness = new Witness(this.#environment, live);
    const { checked, violations } = witness;
    const untilChecked = (states: number): Promise<void> =>
      this.#mirror.until(
        'the watchers',
        () => Math.min(checked.rollcall, checked.kubernetes) >= states,
      );
    await untilChecked(1);
    await fault();
    await this.#converged();
    await untilChecked(2);
    const before = await this.#writes();
    await delay(IDLE_MS);
    deepStrictEqual(await this.#writes(), before, 'an idle mirror writes nothing');
    ok(violations.length === 0, `a live endpoint left rotation: ${violations.join('; ')}`);
    return `live endpoints kept in ${checked.rollcall} + ${checked.kubernetes} states, no write when idle`;
  }
}
