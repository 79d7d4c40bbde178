// Session affinity by consistent hashing, through pick, fetch and the HTTP agent.
import { request } from 'node:http';
import { text } from 'node:stream/consumers';
import { expect, test } from 'vitest';
import { type Affinity, fixed, type Service } from '../../../../src/client/sdk.ts';
import { testRegistry } from '../../../../src/client/testing/test-registry.ts';
import { responseTo } from '../../../support/http-response.ts';
import { named, deadPort } from '../adapters/http-instances.ts';

const KEYS = Array.from({ length: 10_000 }, (_, at) => `user-${at}`);

const owners = (service: Service): readonly string[] =>
  KEYS.map((key) => {
    using picked = service.pick({ key });
    return picked.instance.id;
  });

test('keys follow weights, agree between clients, and move only with their instance', async () => {
  const registry = testRegistry();
  await using client = registry.client();
  await using otherClient = registry.client();
  for (const [id, weight] of Object.entries({ a: 10, b: 30, c: 60 })) {
    registry.put('chat', { id, host: '10.0.0.1', port: weight, weight });
  }
  const [chat, otherChat] = [client.service('chat'), otherClient.service('chat', { zone: 'x' })];
  await Promise.all([chat.ready(), otherChat.ready()]);
  const before = owners(chat);
  const share = (id: string): number => before.filter((one) => one === id).length / KEYS.length;
  expect(Math.abs(share('a') - 0.1)).toBeLessThan(0.02);
  expect(Math.abs(share('b') - 0.3)).toBeLessThan(0.02);
  expect(owners(otherChat)).toEqual(before);

  registry.remove('b');
  await registry.advance(0);
  const after = owners(chat);
  expect(new Set(before.filter((id, at) => id !== after[at]))).toEqual(new Set(['b']));
});

test.for<[Affinity, (user: number, round: number) => Record<string, string>]>([
  [{ header: 'X-User' }, (user) => ({ 'x-user': `u${user}` })],
  [{ cookie: 'sid' }, (user, round) => ({ Cookie: `xsid=${round}; sid=u${user}; n=${round}` })],
])('fetch and the agent route by %o, also around a dead instance', async ([affinity, headers]) => {
  await using one = await named('one');
  await using other = await named('other');
  await using client = fixed({ chat: [one.address, other.address, await deadPort()] });
  const users = Array.from({ length: 40 }, (_, user) => user);
  const chat = client.service('chat', { affinity });
  const fetched = await Promise.all(
    users.map(async (user) => (await chat.fetch('/', { headers: headers(user, 1) })).text()),
  );
  expect(new Set(fetched)).toEqual(new Set(['one', 'other']));

  const agent = client.httpAgent({ affinity });
  const viaAgent = users.map(async (user) => {
    const sent = request('http://chat/', { agent });
    for (const [name, value] of Object.entries(headers(user, 2))) sent.setHeader(name, value);
    return text(await responseTo(sent.end()));
  });
  expect(await Promise.all(viaAgent)).toEqual(fetched);
  agent.destroy();
});

test('source affinity uses one instance, and a request without its key follows the policy', async () => {
  await using client = fixed({ chat: ['10.0.0.1:1', '10.0.0.2:1'] });
  const hosts = (affinity: Affinity): number => {
    const chat = client.service('chat', { affinity, policy: 'round-robin' });
    return new Set(Array.from({ length: 10 }, () => chat.pick().host)).size;
  };
  expect(hosts('source')).toBe(1);
  expect(hosts({ header: 'x-user' })).toBe(2);
});

test.for(['ip', {}, { header: 'a b' }, { header: 'a', cookie: 'b' }, null])(
  'the affinity %j is rejected',
  async (affinity) => {
    await using client = fixed({});
    const options = { affinity: affinity as Affinity };
    expect(() => client.service('chat', options)).toThrow('affinity: invalid value');
    expect(() => client.httpAgent(options)).toThrow('affinity: invalid value');
  },
);
