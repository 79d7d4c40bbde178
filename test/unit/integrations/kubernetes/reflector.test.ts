// List and watch against a stand-in for the Kubernetes API.
import { expect, test } from 'vitest';
import { KubernetesClient } from '../../../../src/integrations/kubernetes/api-client.ts';
import type { Service } from '../../../../src/integrations/kubernetes/objects.ts';
import { Reflector } from '../../../../src/integrations/kubernetes/reflector.ts';
import { importedServices } from '../../../../src/integrations/kubernetes/scope.ts';
import { systemRuntime as runtime } from '../../../../src/programs/server/system-clock.ts';
import { IMPORTED, serviceObject } from '../../../support/kubernetes-objects.ts';
import { until } from '../../../support/poll.ts';
import { ApiStandIn, respond } from '../../../support/kubernetes-stand-in.ts';

function follow(server: ApiStandIn, watchSeconds = 60) {
  const api = new KubernetesClient({ url: server.url, token: () => 'secret' });
  const [calls, problems]: [string[], string[]] = [[], []];
  const store = {
    replace: (all: readonly Service[]) => void calls.push(`list ${all.length}`),
    put: ({ name }: Service) => void calls.push(`put ${name}`),
    remove: ({ name }: Service) => void calls.push(`remove ${name}`),
  };
  const collection = importedServices({ name: 'k8s', only: [] });
  const reflector = new Reflector(collection, store, { api, runtime, retryMs: 1, watchSeconds });
  const stop = new AbortController();
  const running = reflector.run(stop.signal, (problem) => problems.push(problem));
  return {
    reflector,
    calls,
    problems,
    watching: () => until('a watch', () => server.watches.size > 0),
    async [Symbol.asyncDispose]() {
      stop.abort();
      await running;
      api.close();
    },
  };
}

test('all pages are delivered as one list, and the watch resumes from the last bookmark', async () => {
  using server = await ApiStandIn.start();
  for (let n = 0; n < 250; n++) server.put(serviceObject(`s${n}`, IMPORTED));
  await using follower = follow(server);
  await follower.watching();
  server.put(serviceObject('a', IMPORTED));
  server.put(serviceObject('unlabelled', {}));
  server.endWatches({ type: 'BOOKMARK', object: { metadata: { resourceVersion: '253' } } });
  server.put(serviceObject('a', IMPORTED), 'DELETED');
  await until('the removal', () => follower.calls.length === 3);
  expect(follower.calls).toEqual(['list 250', 'put a', 'remove a']);
  expect(server.requests.at(-1)).toContain('resourceVersion=253&allowWatchBookmarks=true');
});

test.for(['event', 'HTTP status'])(
  '410 Gone as an %s causes a new list and is no problem',
  async (form) => {
    using server = await ApiStandIn.start();
    await using follower = follow(server);
    await follower.watching();
    server.intercept = ({ url }, response) =>
      form !== 'event' &&
      url?.includes('resourceVersion=1&') === true &&
      respond(response, 410, {});
    server.endWatches(form === 'event' ? { type: 'ERROR', object: { code: 410 } } : undefined);
    server.put(serviceObject('a', IMPORTED));
    await follower.watching();
    expect([follower.calls, follower.problems]).toEqual([['list 0', 'list 1'], []]);
  },
);

test('a watch that outlasts its timeout is replaced', async () => {
  using server = await ApiStandIn.start();
  await using follower = follow(server, 0.05);
  await until('a second list', () => follower.calls.length > 1);
  expect(follower.problems[0]).toMatch(/^no response in/);
});

const DENIAL = 'User "robot" cannot list resource "services" in API group "" at the cluster scope';

test.for([
  [200, {}, /not in the format of the Kubernetes API/],
  [401, { message: 'bad token secret' }, /401 bad token <token>: the credentials are invalid/],
  [403, { message: DENIAL }, /^robot is not allowed to list services in all namespaces/],
  [503, { message: 'etcd is down' }, /^list services returned 503 etcd is down$/],
] as const)(
  'a second page with status %i delivers no partial list',
  async ([code, body, problem]) => {
    using server = await ApiStandIn.start();
    for (let n = 0; n < 101; n++) server.put(serviceObject(`s${n}`, IMPORTED));
    server.intercept = ({ url }, response) =>
      url?.includes('continue') === true && respond(response, code, body);
    await using follower = follow(server);
    await until('the failure', () => follower.problems.length > 0);
    expect([follower.calls, follower.reflector.problem]).toEqual([
      [],
      expect.stringMatching(problem),
    ]);
    server.intercept = () => false;
    await until('the recovery', () => follower.reflector.problem === '');
    expect(follower.calls).toEqual(['list 101']);
  },
);

test('no request is sent until Retry-After has passed', async () => {
  using server = await ApiStandIn.start();
  server.intercept = (_, response) => respond(response.setHeader('retry-after', '300'), 429, {});
  await using follower = follow(server);
  await until('the rejection', () => follower.problems.length > 0);
  server.intercept = (_, response) => respond(response, 429, {});
  await using other = follow(server);
  await until('the retries of another client', () => other.problems.length > 3);
  expect(follower.problems).toHaveLength(1);
});
