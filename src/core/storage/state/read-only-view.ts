// Read-only access to a LevelDB directory. LevelDB has no read-only mode: opening writes a new
// manifest and flushes its log to a table. So LevelDB is opened on a view: a temporary directory of
// symlinks to the files that it only reads. Its writes, renames and removals affect only the view.
import { mkdtemp, readdir, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';

/** LevelDB recreates these files, and would write through a symlink to the original. */
const OWN_FILES = new Set(['LOCK', 'LOG', 'LOG.old']);

/** Runs `work` with the path of the view, then removes the view. */
export async function withReadOnlyView<T>(
  directory: string,
  work: (view: string) => Promise<T>,
): Promise<T> {
  const view = await makeView();
  try {
    for (const entry of await readdir(directory, { withFileTypes: true })) {
      const { name } = entry;
      if (!entry.isFile() || OWN_FILES.has(name)) continue;
      const original = resolve(directory, name);
      // LevelDB replaces CURRENT on open. It does so by rename, but the file is tiny, so copy it
      // instead of exposing the original through a symlink.
      if (name === 'CURRENT') await writeFile(join(view, name), await readFile(original));
      else await symlink(original, join(view, name));
    }
    return await work(view);
  } finally {
    await rm(view, { recursive: true, force: true });
  }
}

/** Containers often have no writable /tmp, so the error must say that the data is not at fault. */
async function makeView(): Promise<string> {
  try {
    return await mkdtemp(join(tmpdir(), 'rollcall-view-'));
  } catch (error) {
    if (error instanceof Error) {
      error.message += '. The data is not affected: set TMPDIR to a writable directory';
    }
    throw error;
  }
}
