// A Eureka server beside a cluster, and applications at each stage of docs/guides/eureka.md.
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { codeBlock } from '../clients/code-block.ts';
import { Cluster } from '../consul/cluster.ts';
import { eventually } from '../eventually.ts';
import { type Application, type Profile, propertiesIn, type Release } from './application.ts';
import { Deployment } from './deployment.ts';

const GUIDE = 'guides/eureka.md';

const STARTERS = {
  eureka: ['eureka'],
  both: ['rollcall', 'eureka'],
  rollcall: ['rollcall'],
} as const;

export type Stage = keyof typeof STARTERS;

export interface Timings {
  /** The waits of the guide. */
  readonly waitMs: number;
  readonly server: readonly string[];
  readonly client: readonly string[];
}

export const DEFAULT_TIMINGS: Timings = { waitMs: 100_000, server: [], client: [] };

export const SHORT_TIMINGS: Timings = {
  waitMs: 10_000,
  server: ['eureka.server.response-cache-update-interval-ms=1000'],
  client: [
    'eureka.client.registry-fetch-interval-seconds=1',
    'spring.cloud.loadbalancer.cache.ttl=1s',
    'rollcall.eureka.shutdown-delay=10s',
  ],
};

interface EurekaApplication {
  readonly instance: readonly { readonly instanceId: string; readonly status: string }[];
}

const serviceUrl = (port: number | string): string => `http://127.0.0.1:${port}/eureka`;

export class EurekaDeployment implements AsyncDisposable {
  readonly rollcall: Deployment;
  readonly server: Application;
  readonly timings: Timings;

  private constructor(rollcall: Deployment, server: Application, timings: Timings) {
    this.rollcall = rollcall;
    this.server = server;
    this.timings = timings;
  }

  static async start(release: Release, timings: Timings): Promise<EurekaDeployment> {
    const rollcall = new Deployment(release, await Cluster.start());
    try {
      await rollcall.preferLeader();
      const server = await rollcall.launch(
        ['eureka-server', 'web'],
        [
          'eureka.instance.hostname=127.0.0.1',
          'eureka.client.register-with-eureka=false',
          'eureka.client.fetch-registry=false',
          `eureka.client.service-url.defaultZone=${serviceUrl(`\${server.port}`)}/`,
          ...timings.server,
        ],
      );
      return new EurekaDeployment(rollcall, await server.started(), timings);
    } catch (error) {
      await rollcall.stop();
      throw error;
    }
  }

  get url(): string {
    return serviceUrl(this.server.port);
  }

  /** Its id in Eureka is its port. Neither of its addresses there is the one in Rollcall. */
  launch(
    name: string,
    stage: Stage,
    overrides: readonly string[] = [],
    profiles: readonly Profile[] = ['web', 'callers'],
  ): Promise<Application> {
    const eureka = [
      `eureka.client.service-url.defaultZone=${this.url}/`,
      'eureka.instance.hostname=localhost',
      'eureka.instance.ip-address=127.0.0.2',
      `eureka.instance.instance-id=\${server.port}`,
      ...this.timings.client,
    ];
    const all = [
      `spring.application.name=${name}`,
      ...(stage === 'rollcall' ? [] : eureka),
      ...(stage === 'both' ? propertiesIn(GUIDE, 'eureka.enabled') : []),
      ...overrides,
    ];
    const byName = new Map(all.map((property) => [property.split('=')[0], property]));
    return this.rollcall.launch([...STARTERS[stage], ...profiles], [...byName.values()]);
  }

  async run(...args: Parameters<EurekaDeployment['launch']>): Promise<Application> {
    return (await this.launch(...args)).started();
  }

  /** Routes /static to pay, and discovers the other routes. */
  gateway(): Promise<Application> {
    const routes = [
      'discovery.locator.enabled=true',
      'routes[0].id=static',
      'routes[0].uri=lb://pay',
      'routes[0].predicates[0]=Path=/static/**',
      'routes[0].filters[0]=StripPrefix=1',
    ].map((property) => `spring.cloud.gateway.server.webflux.${property}`);
    return this.run('gateway', 'both', routes, ['gateway']);
  }

  /** Waits until the response that Eureka's clients fetch has the instance with this status. */
  reports(name: string, { port }: { readonly port: number }, status: string): Promise<void> {
    const read = async (): Promise<string | undefined> => {
      const response = await fetch(`${this.url}/apps`, { headers: { accept: 'application/json' } });
      const { applications } = (await response.json()) as {
        applications: { application: readonly EurekaApplication[] };
      };
      return applications.application
        .flatMap(({ instance }) => instance)
        .find(({ instanceId }) => instanceId === `${port}`)?.status;
    };
    return eventually(`the status of ${name} in Eureka`, read, status, this.server);
  }

  async takeOutOfService(name: string, { port }: Application): Promise<void> {
    const env = { ...process.env, EUREKA: this.url, APP: name.toUpperCase(), ID: `${port}` };
    await promisify(execFile)('sh', ['-c', codeBlock(GUIDE, 'OUT_OF_SERVICE')], { env });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.rollcall.stop();
  }
}
