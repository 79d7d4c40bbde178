// The checkout from which a release is made.
import { mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { freshClone } from '../install/project.ts';
import { Terminal } from './terminal.ts';

/** Clones the last commit without its tags. The clone pushes to `origin.git` in `home`. */
export async function ownerCheckout(home: string): Promise<Terminal> {
  const owner = new Terminal(await freshClone(home));
  mkdirSync(join(repositoryRoot(), '.tmp'), { recursive: true });
  symlinkSync(join(repositoryRoot(), '.tmp'), join(owner.directory, '.tmp'));
  await owner.run(`git config user.name Owner; git config user.email owner@company.test
    echo .tmp >>.git/info/exclude; git tag | xargs -r git tag --delete
    git checkout -B main; git clone --bare . ../origin.git
    git remote set-url origin ../origin.git; git push --set-upstream origin main`);
  return owner;
}
