// TLS, tokens and the other environment variables.
import assert from 'node:assert/strict';
import { copyFileSync, readFileSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { Certificates } from '../../../support/certificates.ts';
import { freeAddress } from '../../../support/free-ports.ts';
import { Fixture, type Scenario } from './fixture.ts';

export const credentials: Scenario = async (setup) => {
  using certificates = new Certificates();
  await using fixture = await Fixture.start(setup, { certificates });
  const path = (name: string): string => join(fixture.cluster.directory, name);
  Object.assign(fixture.env, {
    ROLLCALL_TLS_CA: certificates.path('ca.crt'),
    ROLLCALL_TLS_CERT: certificates.path('caller.crt'),
    ROLLCALL_TLS_KEY: certificates.path('caller.key'),
  });
  const admin = { ROLLCALL_TOKEN_FILE: path('admin.token') };
  await fixture.rollcall('token bootstrap --out admin.token');
  for (const name of ['old', 'new'])
    await fixture.rollcall(
      `token create ${name} --allow all:default/pay --out ${name}.token`,
      admin,
    );
  using clients = fixture.drivers({ ROLLCALL_TOKEN_FILE: path('old.token') });
  await clients.each((one) =>
    assert.rejects(one.send('register', { service: 'other' }), /permission/i),
  );
  await clients.register('pay');
  await clients.watch('pay', clients.names);

  await fixture.rollcall('token revoke old', admin);
  await clients.each(({ program }) => program.prints('watch'));
  await clients.list(clients.names);
  renameSync(path('new.token'), path('old.token'));
  await clients.send('setDraining');
  await clients.list([]);

  using literal = fixture.drivers({
    ROLLCALL_ENDPOINTS: fixture.first.clientAddress.replace('127.0.0.1', 'localhost'),
    ROLLCALL_TOKEN: readFileSync(path('old.token'), 'utf8'),
    ROLLCALL_TLS_CA: readFileSync(certificates.path('ca.crt'), 'utf8'),
  });
  await literal.register('pay');
};

export const lostPermission: Scenario = async (setup) => {
  await using fixture = await Fixture.start(setup);
  const path = (name: string): string => join(fixture.cluster.directory, name);
  const admin = { ROLLCALL_TOKEN_FILE: path('admin.token') };
  await fixture.put('pay', 'a');
  await fixture.rollcall('token bootstrap --out admin.token');
  await fixture.rollcall('token create shop --allow read:default/pay --out shop.token', admin);
  using clients = fixture.drivers({ ROLLCALL_TOKEN_FILE: path('shop.token') });
  await clients.watch('pay', ['a']);
  await fixture.rollcall('token change shop --allow read:default/ledger', admin);
  await clients.each(({ program }) => program.prints('no permission to read default/pay'));
  await clients.list(['a']);
  await fixture.rollcall('token change shop --allow read:default/pay', admin);
  await fixture.rollcall('deregister a', admin);
  await clients.list([]);
};

/** The nodes' CA is an intermediate whose root nobody has. `credentials` covers a root CA. */
export const untrustedNode: Scenario = async (setup) => {
  using certificates = new Certificates();
  using other = new Certificates();
  certificates.makeIntermediate();
  await using fixture = await Fixture.start(setup, { certificates });
  using clients = fixture.drivers({
    ROLLCALL_TLS_CA: other.path('ca.crt'),
    ROLLCALL_TLS_CERT: certificates.path('caller.crt'),
    ROLLCALL_TLS_KEY: certificates.path('caller.key'),
  });
  const rotate = async (): Promise<void> => {
    await clients.each(({ program }) =>
      program.until('a TLS error', () => /certificate/i.test(program.output)),
    );
    assert.equal((await fixture.first.status(10_000)).instances, '0');
    copyFileSync(certificates.path('ca.crt'), other.path('ca.crt'));
  };
  await Promise.all([clients.register('pay'), rotate()]);
  await clients.watch('pay', clients.names);
};

export const environment: Scenario = async (setup) => {
  await using fixture = await Fixture.start(setup);
  using clients = fixture.drivers({
    ROLLCALL_ENDPOINTS: `"${await freeAddress()}, ${fixture.first.clientAddress}"`,
    ROLLCALL_NAMESPACE: 'shop',
    https_proxy: `http://${await freeAddress()}`,
    no_proxy: '',
  });
  await fixture.put('pay', 'in-default');
  await clients.each((one) =>
    assert.rejects(one.send('register', { service: 'pay', ttlMs: 1 }), /ttl/),
  );
  await clients.send('register', { service: 'pay' });
  const ids = (await clients.send('state')).map(({ id }) => id);
  for (const id of ids) assert.match(id, /^pay-127\.0\.0\.1-\d+-[\da-f]{8}$/);
  await clients.watch('pay', ids);

  const secret = `rct_${'Ab1'.repeat(13)}`;
  const invalid = { ENDPOINTS: 'localhost', ENDPOINT_ORDER: 'best', TLS_CA: 'none', TOKEN: secret };
  for (const [name, value] of Object.entries(invalid)) {
    using failing = fixture.drivers({ [`ROLLCALL_${name}`]: value });
    await failing.each(async ({ program }) => {
      assert.equal(await program.exited(), 1);
      assert.ok(program.count(`ROLLCALL_${name}`) > 0 && !program.count(secret), program.output);
    });
  }
};

export const missingPermission: Scenario = async (setup) => {
  await using fixture = await Fixture.start(setup);
  const path = (name: string): string => join(fixture.cluster.directory, name);
  const admin = { ROLLCALL_TOKEN_FILE: path('admin.token') };
  await fixture.put('pay', 'a');
  await fixture.rollcall('token bootstrap --out admin.token');
  await fixture.rollcall('token create shop --allow read:default/ledger --out shop.token', admin);
  using clients = fixture.drivers({ ROLLCALL_TOKEN_FILE: path('shop.token') });
  await clients.each(async (client) => {
    await assert.rejects(client.send('ready', { service: 'ledger' }), /ledger/);
    const denial = /shop has no permission to read default\/pay/;
    await assert.rejects(client.send('ready', { service: 'pay' }), denial);
    await assert.rejects(client.send('hold'), denial);
  });
  await fixture.rollcall('token change shop --allow read:default/pay', admin);
  await clients.list(['a']);
};
