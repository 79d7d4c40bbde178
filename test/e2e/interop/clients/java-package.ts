// The Java client's jar, and the programs of its guide.
import assert from 'node:assert/strict';
import { SpawnedProgram } from '../../../support/spawned-program.ts';
import { Fixture, type Scenario } from './fixture.ts';
import { installJava } from './java.ts';

export async function isolation(): Promise<void> {
  using jar = new SpawnedProgram(['jar', 'tf', (await installJava()).client]);
  assert.equal(await jar.exited(), 0, jar.output);
  const entries = jar.output.split('\n').filter((path) => /\.class$|services\/./.test(path));
  assert.ok(entries.some((path) => path.endsWith('io/grpc/Channel.class')));
  const foreign = entries.filter((path) => !/^(META-INF\/services\/)?local.rollcall/.test(path));
  assert.deepEqual(foreign, []);
}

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
};
