// The console test fixture: a cluster of server processes and a browser.
import { type Browser, type BrowserContextOptions, chromium, type Page } from 'playwright-core';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { findBrowser, quiet } from '../../../support/harness/report/browser.ts';
import { httpAddressesOf } from '../../../support/http-addresses.ts';
import { pollUntil } from '../../../support/poll.ts';
import { freePorts } from '../../../support/free-ports.ts';
import { ProcessCluster, type ProcessNode } from '../../../support/process-cluster.ts';

export interface SampleInstance {
  readonly namespace?: string;
  readonly service_name: string;
  readonly instance_id: string;
  readonly [field: string]: unknown;
}

/** How long a user would wait for a page, with a margin for a busy host. */
const TIMEOUT_MS = 15_000;
const BATCH = 500;

const isReady = async (address: string): Promise<boolean> =>
  (await fetch(`http://${address}/readyz`)).ok;

export class ConsoleFixture {
  readonly cluster: ProcessCluster;
  readonly browser: Browser;
  /** The HTTP addresses (host:port), in node order. */
  readonly addresses: readonly string[];

  /** Sent with every call. */
  headers: Readonly<Record<string, string>> = {};

  private constructor(cluster: ProcessCluster, browser: Browser, addresses: readonly string[]) {
    this.cluster = cluster;
    this.browser = browser;
    this.addresses = addresses;
  }

  static async start(nodes = 3, environment: readonly string[] = []): Promise<ConsoleFixture> {
    const executablePath = defined(findBrowser(), 'there is a browser');
    const ports = await freePorts(nodes);
    // A restarted node keeps its address, as in production.
    const wrap = (nodeId: string): readonly string[] => {
      const port = ports[Number(nodeId.slice(1)) - 1];
      return ['env', `ROLLCALL_LISTEN_HTTP=127.0.0.1:${port}`, ...environment];
    };
    const cluster = await ProcessCluster.start({ nodes, wrap, relaysPeers: true });
    try {
      // Blocks name resolution for everything outside this host.
      const args = [...quiet, '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1'];
      const browser = await chromium.launch({ executablePath, args });
      return new ConsoleFixture(cluster, browser, await httpAddressesOf(cluster));
    } catch (error) {
      await cluster.stop('SIGKILL');
      throw error;
    }
  }

  addressOf(node: ProcessNode): string {
    return defined(this.addresses[this.cluster.nodes.indexOf(node)], `${node.id} has an address`);
  }

  /** Waits until every restarted node serves the console again. */
  async untilAllServe(): Promise<void> {
    await pollUntil(async () => (await Promise.all(this.addresses.map(isReady))).every(Boolean), {
      what: 'all nodes to serve',
      timeoutMs: 60_000,
      explain: () => this.cluster.logTails(),
    });
  }

  /** Opens a page. Any error that the page reports fails the test. */
  async open(
    fragment: string,
    { at = this.addresses[0], ...options }: BrowserContextOptions & { readonly at?: string } = {},
  ): Promise<Page> {
    const context = await this.browser.newContext({ locale: 'en', ...options });
    const page = await context.newPage();
    page.setDefaultTimeout(TIMEOUT_MS);
    await page.goto(`http://${at}/${fragment}`);
    return page;
  }

  async call(
    method: string,
    path: string,
    body?: object,
    at = this.addresses[0],
  ): Promise<unknown> {
    const content = body === undefined ? {} : { body: JSON.stringify(body) };
    const url = `http://${at}/v1${path}`;
    const response = await fetch(url, { method, ...content, headers: this.headers });
    if (!response.ok) throw new Error(`${method} ${path}: ${await response.text()}`);
    return response.json();
  }

  /** The addresses of the running nodes. */
  alive(): readonly string[] {
    return this.cluster.nodes.filter((node) => node.running).map((node) => this.addressOf(node));
  }

  async register(samples: readonly SampleInstance[], at = this.addresses[0]): Promise<void> {
    for (let from = 0; from < samples.length; from += BATCH) {
      const batch = samples.slice(from, from + BATCH);
      const filled = batch.map((one) => ({
        host: '10.0.0.1',
        port: 8080,
        ttl_ms: 900_000,
        ...one,
      }));
      await this.call('POST', '/register/batch', { instances: filled }, at);
    }
  }

  /** Registers an instance whose check `disk` fails with the output `disk full`. */
  async registerFailing(instance: SampleInstance): Promise<void> {
    const checks = [{ name: 'disk', reported: { ttl_ms: 900_000 } }];
    // Reported checks need a command level that a new cluster reaches a moment after its start.
    await pollUntil(() => this.register([{ ...instance, checks }]).then(() => true), {
      what: 'the check to be accepted',
      timeoutMs: 30_000,
    });
    const path = `/instances/${instance.instance_id}/checks/disk?namespace=${instance.namespace ?? ''}`;
    await this.call('PUT', path, { status: 'critical', output: 'disk full' });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.browser.close();
    await this.cluster.stop('SIGKILL');
  }
}
