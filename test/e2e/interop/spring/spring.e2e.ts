// Spring Boot applications with the starter, and with Spring Cloud Consul as its guide sets it up.
// The scenarios of a group share their callers, because a JVM starts slowly.
import { afterAll, afterEach, beforeAll, describe, type TestOptions } from 'vitest';
import { Certificates } from '../../../support/certificates.ts';
import { FULL, scenario } from '../../../support/scenario.ts';
import { Cluster } from '../consul/cluster.ts';
import {
  APPLICATIONS,
  installApplications,
  NEWEST,
  OLDEST,
  propertiesIn,
  type Release,
} from './application.ts';
import * as callers from './callers.ts';
import { Deployment, type Scenario } from './deployment.ts';
import * as differential from './differential.ts';
import { EXCHANGE_ROUTES } from './exchange.ts';
import * as existing from './existing-applications.ts';
import * as failures from './failures.ts';
import * as providers from './providers.ts';
import * as factories from './request-factories.ts';
import * as restarts from './restarts.ts';
import { storefront } from './storefront.ts';
import * as traffic from './traffic.ts';

const RELEASES = [
  { ...NEWEST, options: {} },
  { ...OLDEST, options: FULL },
];

const SHOP = 'spring.application.name=shop';
const GATEWAY = [
  'discovery.locator.enabled=true',
  'globalcors.cors-configurations.[/static/cors].allowed-origins=*',
  'routes[0].id=static',
  'routes[0].uri=lb://PAY',
  'routes[0].predicates[0]=Path=/static/**',
  'routes[0].filters[0]=StripPrefix=1',
  ...EXCHANGE_ROUTES,
].map((property) => `spring.cloud.gateway.server.webflux.${property}`);

/** Returns the function that declares a scenario of the group. */
function group(
  release: Release,
  addCallers: (deployment: Deployment) => Promise<unknown>,
): (name: string, run: Scenario, options?: TestOptions) => void {
  let deployment: Deployment;
  beforeAll(async () => {
    deployment = new Deployment(release, await Cluster.start());
    await deployment.preferLeader();
    await addCallers(deployment);
    await Promise.all(deployment.callers.map((caller) => caller.started()));
  });
  afterEach(() => deployment.reset());
  afterAll(() => deployment.stop());
  return (name, run, options) => scenario(name, () => run(deployment), options);
}

for (const release of RELEASES) {
  describe(`Boot ${release.boot}, starter`, release.options, () => {
    const add = group(release, async (deployment) => {
      await deployment.addCaller(APPLICATIONS.caller, [SHOP]);
      await deployment.addCaller(APPLICATIONS.gateway, [SHOP, ...GATEWAY]);
      // The provider is built while the callers start.
      await installApplications(release);
    });
    add('a drain waits for a request until it ends, fails or is cancelled', callers.completions);
    add('replacements fail no request', traffic.replacements);
    add('readiness sets the status, and the drain precedes the shutdown', providers.lifecycle);
    add('a GET moves after a 503, and a POST after a refusal', failures.retries);
    add('calls to a service and to an address end alike', differential.sameOutcomes);
    add(
      'a provider is ready once it is listed, and callers wait for its successor',
      restarts.restart,
    );
    add('held requests reach a successor that is slow to accept', restarts.pacedRelease);
    add('callers wait after the crash of a provider that has reconnected', restarts.crash(true));
    add('callers wait after the crash of a provider', restarts.crash(false), FULL);
    add('a held request keeps its time limits and its route', restarts.heldWithinLimits, FULL);
    add('a replacement on readiness fails no request', restarts.replacementOnReadiness, FULL);
    add('readiness follows the check on any server', restarts.readinessOfOtherServers, FULL);
    add('an instance that gets no traffic becomes ready', restarts.readinessWithoutTraffic, FULL);
    add('a wrong check withholds readiness', restarts.readinessWithWrongCheck, FULL);
    add('a discarded response has no effect', failures.discardedResponses, FULL);
    add("calls use the JVM's proxy", differential.proxies, FULL);
    add('a timeout closes the connection', differential.cancellation, FULL);
    add('a processed POST or stream is not repeated', failures.processedRequests, FULL);
    add('an instance that fails or hangs is avoided', failures.ejection, FULL);
    add('an instance whose requests accumulate is avoided', failures.accumulation, FULL);
    add('weights hold for equally fast instances under load', failures.weightsUnderLoad, FULL);
    add('a service without instances causes one warning', failures.noInstance, FULL);
    add('the call policy limits attempts and time, and keeps context', failures.callPolicy, FULL);
    add('calls leave a host that drops packets within their 3 s', failures.lostHost, FULL);
    add('a killed provider fails only requests in flight', traffic.killedProvider(false), FULL);
    add('a 10 % split gets 8 to 12 % of the requests', callers.split, FULL);
    add('a gateway gets a route once a service is healthy', callers.discoveredRoutes, FULL);
    add('zone preference applies, without a cache', callers.zonePreference, FULL);
    add('a check follows TLS and the management port', providers.secureServer, FULL);
    add('an idle provider exits within 2 s', providers.idleExit, FULL);
    add('a drain that exceeds its phase logs one warning', providers.longDrain, FULL);
    add('another starter or an invalid setting fails the startup', providers.failedStartups, FULL);
    add('a start in an outage is ready, and uses the cache file', providers.startInOutage, FULL);
    add('applications serve, start and stop in an outage of two minutes', traffic.outage, FULL);
  });

  describe(`Boot ${release.boot}, request factories`, FULL, () => {
    const add = group(release, (deployment) => deployment.addCaller(factories.PROFILES, [SHOP]));
    add("a policy's timeout keeps the state of the caller's thread", factories.threadState);
    add("a policy's timeout aborts the request", factories.timeouts);
    add('a property turns the call policy off', factories.ignoredPolicy);
  });

  describe(`Boot ${release.boot}, Spring Retry`, FULL, () => {
    const add = group(release, (deployment) =>
      deployment.addCaller(
        ['rollcall', 'web', 'callers', 'retry'],
        [SHOP, ...propertiesIn('guides/spring.md', 'retry.enabled')],
      ),
    );
    add('a drain waits for a request and its retries', callers.completions);
    add('a status that the settings omit is not retried', failures.ownSettings);
    add('a killed provider fails no request', traffic.killedProvider(true));
  });

  describe(`Boot ${release.boot}, TLS and default Spring Retry`, FULL, () => {
    let ca: Certificates;
    const add = group(release, async (deployment) => {
      ca = new Certificates();
      const options = await differential.trustOptions(ca);
      const properties = [SHOP, 'spring.profiles.active=tls'];
      await deployment.addCaller([...APPLICATIONS.caller, 'retry'], properties, options);
      await deployment.addCaller(APPLICATIONS.gateway, [...properties, ...GATEWAY], options);
    });
    afterAll(() => ca[Symbol.dispose]());
    add('a GET moves after a 503, and a POST after a refusal', failures.retries);
    add('a processed POST or stream is not repeated', failures.processedRequests);
    add('a certificate may name the service', (one) => differential.tlsNames(one, ca));
  });

  describe(`Boot ${release.boot}, existing applications`, FULL, () => {
    const add = group(release, () => Promise.resolve());
    add("a shared health indicator does not fail the guide's check", existing.sharedIndicator);
    add('a switch of an absent starter has a warning', existing.leftoverSwitches);
    add('a switch that forbids registration fails the startup', existing.forbiddenRegistration);
    add('the Registration bean describes the instance', existing.registrationBean);
    add('a monitor lists unhealthy instances, and calls none', existing.monitor);
    if (release.boot === OLDEST.boot)
      add('the config server needs its URI', existing.configServerByUri);
    else add('the config server is found through the registry', existing.configServer);
  });

  describe(`Boot ${release.boot}, Spring Cloud Consul`, FULL, () => {
    const add = group(release, (deployment) =>
      deployment.addCaller(['consul', 'web'], traffic.recipeProperties(deployment)),
    );
    add('replacements fail no request', traffic.recipeReplacements);
    add('requests fail during an outage, and succeed after it', traffic.recipeOutage);
  });
}

describe(`Boot ${NEWEST.boot}, storefront`, FULL, () => {
  const add = group(NEWEST, () => Promise.resolve());
  add('requests keep their user and trace through changes and a freeze', storefront);
});
