// Restores a cluster from a backup after losing all volumes, with the commands of
// docs/operations/compose.md.
import { join } from 'node:path';
import { tempDir } from '../../../support/disposable.ts';
import { finalList } from '../../../support/harness/final-list.ts';
import { commandsOf } from '../../../support/harness/runbook.ts';
import { containerCommands } from './first-start.ts';
import type { Trial } from './trial.ts';

const swapped: Readonly<Record<string, string>> = {
  n2: 'n3',
  n3: 'n2',
  '741': '742',
  '742': '741',
};
/** Adapts the documented commands for n2 to n3. */
const forN3 = (commands: string): string =>
  commands.replaceAll(/n2|n3|74[12](?=\d)/g, (word) => swapped[word] ?? word);

export async function restoreBackup({ cluster, print }: Trial): Promise<void> {
  using temp = tempDir('compose');
  const localized = (commands: string): string =>
    commands.replaceAll('/backup/registry.backup', join(temp.path, 'registry.backup'));
  const [first = ''] = cluster.endpoints;
  const beganMs = performance.now();
  const before = await finalList('before', first);
  const save = commandsOf('backup', "on a member's host");
  await cluster.run(localized(save));
  await cluster.run(localized(containerCommands('delete volumes, as root')));
  await cluster.run(localized(containerCommands('restore')));
  await cluster.run(containerCommands('add a member'));
  await cluster.run(forN3(containerCommands('add a member')));
  const after = await finalList('after', first);
  const lost = [...before.instances.keys()].filter((id) => !after.instances.has(id));
  if (lost.length > 0) throw new Error(`${lost.length} instances are not in the restored cluster`);
  await cluster.waitForEqualHashes();
  const checked = await cluster.run(containerCommands('check'));
  if (!checked.includes('is intact')) throw new Error(`check-data in a container:\n${checked}`);
  const seconds = ((performance.now() - beganMs) / 1000).toFixed(1);
  print(`all volumes lost, and ${after.instances.size} instances restored in ${seconds} s`);
}
