// A release whose pods run as local processes, driven by the commands of
// docs/operations/kubernetes.md while a client keeps writing.
import assert from 'node:assert/strict';
import { mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { TokenSource } from '../../../../src/client/core/connection/token-source.ts';
import { TlsFiles } from '../../../../src/shared/net/tls/tls-files.ts';
import { clientFor } from '../../../support/client-for.ts';
import { commandsOf, runCommands } from '../../../support/harness/runbook.ts';
import type { KubernetesCluster, KubernetesTools } from '../../../support/kubernetes.ts';
import { pollUntil } from '../../../support/poll.ts';
import type { Kubelet } from './kubelet.ts';
import { quote } from './sandbox.ts';
import { CHART } from './validation.ts';

const TIMEOUT_MS = 240_000;
const WRITE_EVERY_MS = 100;
const SERVICE = 'rollcall.rollcall.svc.cluster.local:7400';

export const podNames = (count: number): readonly string[] =>
  Array.from({ length: count }, (_, ordinal) => `rollcall-${ordinal}`);

export interface ReleaseContext {
  readonly tools: KubernetesTools;
  readonly cluster: KubernetesCluster;
  readonly kubelet: Kubelet;
  readonly signal: AbortSignal;
}

export class Release {
  readonly #context: ReleaseContext;
  /** The working directory of the commands, where they leave certificates and tokens. */
  readonly #directory: string;
  readonly #secure: boolean;
  readonly #acknowledged: string[] = [];
  #attempts = 0;

  constructor(context: ReleaseContext, directory: string, secure: boolean) {
    this.#context = context;
    this.#directory = directory;
    this.#secure = secure;
    mkdirSync(join(directory, 'cluster/helm'), { recursive: true });
    symlinkSync(CHART, join(directory, 'cluster/helm/rollcall'));
  }

  /** Runs a part of the manual. */
  follow(part: string): Promise<string> {
    return this.shell(commandsOf('kubernetes', part));
  }

  /**
   * There are two substitutions: `kubectl exec` enters the local process, and the release has no
   * minReadySeconds, so that the readiness probe alone gates a rollout.
   */
  shell(commands: string): Promise<string> {
    const { tools, cluster, kubelet, signal } = this.#context;
    const functions = `
      kubectl() {
        if [ "$1" = exec ]; then sh ${quote([kubelet.execDirectory])}/"$2" "\${@:4}"
        else ${quote([tools.kubectl])} "$@"; fi
      }
      helm() {
        if [ "$1" = install ]; then set -- "$@" --set minReadySeconds=0; fi
        ${quote([tools.helm])} "$@"
      }
      cd ${quote([this.#directory])}
    `;
    const environment = { KUBECONFIG: cluster.kubeconfig, HOME: this.#directory };
    return runCommands(commands, [], { functions, environment, signal, timeoutMs: TIMEOUT_MS });
  }

  /** Runs the CLI in a pod. */
  exec(pod: string, args: string): Promise<string> {
    return this.shell(`kubectl exec ${pod} -- rollcall ${args}`);
  }

  until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
    const { kubelet, signal } = this.#context;
    const hasFailed = (): boolean => signal.aborted || kubelet.problems.length > 0;
    const options = { what, timeoutMs: TIMEOUT_MS / 2, everyMs: 300 };
    return pollUntil(() => hasFailed() || holds(), options).then(() => assert.ok(!hasFailed()));
  }

  /** Runs `action` while a client registers instances. Only acknowledged writes are recorded. */
  async whileWriting(action: () => Promise<unknown>): Promise<void> {
    using client = this.#client(podNames(3).map(addressOf));
    const done = new AbortController();
    const before = this.#acknowledged.length;
    const writer = (async () => {
      while (!done.signal.aborted) {
        const id = `i-${++this.#attempts}`;
        const instance = { instance_id: id, service_name: 'load', host: '127.0.0.1', port: 1 };
        await client.register({ instance: { ...instance, ttl_ms: 3_600_000 } }).then(
          () => this.#acknowledged.push(id),
          () => undefined,
        );
        await delay(WRITE_EVERY_MS);
      }
    })();
    try {
      await action();
    } finally {
      done.abort();
      await writer;
    }
    assert.ok(this.#acknowledged.length > before, 'a write was acknowledged');
  }

  /** Checks that `count` pods are ready voters, and that each has every acknowledged write. */
  async verify(count: number): Promise<string> {
    const { kubelet } = this.#context;
    const names = podNames(count);
    await this.until(`${count} ready pods`, () => kubelet.readyNames.join() === names.join());
    for (const address of [...names.map(addressOf), SERVICE]) {
      using client = this.#client([address]);
      const { members } = await client.status(address, 20_000);
      assert.deepEqual(
        members.map(({ node_id, learner }) => [node_id, learner]),
        names.map((name) => [name, false]),
      );
      const found = await instanceIds(client);
      assert.deepEqual(
        this.#acknowledged.filter((id) => !found.has(id)),
        [],
        `lost on ${address}`,
      );
    }
    return `${count} voters have all ${this.#acknowledged.length} acknowledged writes of ${this.#attempts}`;
  }

  #client(endpoints: readonly string[]): ReturnType<typeof clientFor> {
    const timeoutMs = 20_000;
    if (!this.#secure) return clientFor(endpoints, { timeoutMs });
    const file = (name: string) => ({ sourceName: name, from: join(this.#directory, name) });
    const keyPair = { cert: file('certs/sync.crt'), key: file('certs/sync.key') };
    const tls = new TlsFiles({ ca: file('certs/ca.crt'), keyPair });
    const token = new TokenSource(file('admin.token'), () => performance.now());
    return clientFor(endpoints, { timeoutMs, tls, token });
  }
}

const addressOf = (pod: string): string => `${pod}.rollcall-peers.rollcall.svc.cluster.local:7400`;

async function instanceIds(client: ReturnType<typeof clientFor>): Promise<ReadonlySet<string>> {
  const ids = new Set<string>();
  let page_token = '';
  do {
    const page = await client.listInstances({ selector: { services: ['load'] }, page_token });
    for (const { instance_id } of page.instances) ids.add(instance_id);
    page_token = page.next_page_token;
  } while (page_token !== '');
  return ids;
}
