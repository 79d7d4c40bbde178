// The Java client's jar, and the programs of its guide.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { SpawnedProgram } from '../../../support/spawned-program.ts';
import { eventually } from '../eventually.ts';
import { Fixture, type Scenario } from './fixture.ts';
import { only } from './installation.ts';
import { installJava } from './java.ts';

export async function isolation(): Promise<void> {
  const { client } = await installJava();
  using jar = new SpawnedProgram(['jar', 'tf', client]);
  assert.equal(await jar.exited(), 0, jar.output);
  const entries = jar.output.split('\n').filter((path) => /\.class$|services\/./.test(path));
  assert.ok(entries.some((path) => path.endsWith('io/grpc/Channel.class')));
  const foreign = entries.filter((path) => !/^(META-INF\/services\/)?local.rollcall/.test(path));
  assert.deepEqual(foreign, []);
  assert.match(jar.output, /^META-INF\/license\/LICENSE.protobuf.txt$/m);
  const notices = readFileSync(join(client, '../classes/META-INF/THIRD-PARTY.txt'), 'utf8');
  for (const library of new Set(jar.output.match(/(?<=shaded\/)(com\/google|io|org)\/\w+/g)))
    assert.ok(notices.includes(library.replaceAll('/', '.')), `${library} has no notice`);
}

export const unusedWatches: Scenario = async (setup) => {
  await using fixture = await Fixture.start({ ...setup, drivers: only(setup.drivers, ['java']) });
  using clients = fixture.drivers();
  for (let count = 0; count < 100; count++) await clients.watch(`pay-${count}`, []);
  const areFew = async (): Promise<boolean> => Number((await fixture.first.status()).watches) <= 32;
  await eventually('the end of unused watches', areFew, true);
  await fixture.put('pay-0', 'a');
  await clients.watch('pay-0', ['a']);
};

export const heldCalls: Scenario = async (setup) => {
  await using fixture = await Fixture.start(setup);
  const command = setup.drivers['java']?.with(-1, 'HeldCalls') ?? [];
  using program = new SpawnedProgram(command, { env: fixture.env });
  assert.equal(await program.exited(), 0, program.output);
};

export const guide: Scenario = async (setup) => {
  await using fixture = await Fixture.start(setup);
  const start = (name: string): SpawnedProgram =>
    new SpawnedProgram(setup.drivers['java']?.with(-1, name) ?? [], { env: fixture.env });
  using payment = start('Payment');
  using shop = start('Shop');
  assert.equal(await shop.exited(), 0, shop.output);
  assert.match(shop.output, /^paid$/m);
  payment.kill('SIGTERM');
  await payment.exited();
  assert.deepEqual(await fixture.instances('payment'), []);
  assert.doesNotMatch(payment.output + shop.output, /sun\.misc\.Unsafe|restricted method/);
};
