// When a node counts as loopback-only, and may therefore check instances on loopback.
import { expect, test } from 'vitest';
import { LISTENERS } from '../../../../src/programs/server/listener-table.ts';
import { type Endpoints, exposedEndpoints } from '../../../../src/programs/server/listeners.ts';

test.for([
  [{ client: '127.0.0.1', peer: 'localhost' }, []],
  [{ client: '127.0.0.1', peer: '::1', http: '127.0.0.1', dns: '0.0.0.0' }, []],
  [{ client: '0.0.0.0', peer: '127.0.0.1' }, ['client']],
  [{ client: '127.0.0.1', peer: '10.0.0.2' }, ['peer']],
  [{ client: '127.0.0.1', peer: '127.0.0.1', http: '0.0.0.0' }, ['http']],
  [{ client: '127.0.0.1', peer: '127.0.0.1', http: '::' }, ['http']],
] as const)('%o exposes %o', ([hosts, expected]) => {
  const endpoints = Object.entries(hosts).map(([name, host]) => {
    const row = LISTENERS[name as keyof typeof LISTENERS];
    return [name, { name, row, listen: { host, port: 7400 } }];
  });
  const found = exposedEndpoints(Object.fromEntries(endpoints) as Endpoints);
  expect(found.map(({ name }) => name)).toEqual(expected);
});
