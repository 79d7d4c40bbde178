// Skips a build step whose inputs and outputs have the same content as after its last run.
import { createHash } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

/**
 * @typedef {object} Step
 * @property {string} stamp The file that records the last complete run.
 * @property {readonly string[]} inputs Files and directories. They need not exist.
 * @property {readonly string[]} outputs Files and directories.
 * @property {RegExp} [only] Restricts the inputs to matching paths.
 */

/**
 * @param {string} path
 * @returns {string[]}
 */
function filesAt(path) {
  const stats = statSync(path, { throwIfNoEntry: false });
  if (!stats?.isDirectory()) return stats?.isFile() ? [path] : [];
  return readdirSync(path)
    .filter((name) => name !== 'node_modules')
    .toSorted()
    .flatMap((name) => filesAt(join(path, name)));
}

/**
 * @param {readonly string[]} paths
 * @param {RegExp} only
 */
function digest(paths, only = /./) {
  const hash = createHash('sha256');
  for (const file of paths.flatMap(filesAt).filter((path) => only.test(path))) {
    const content = readFileSync(file);
    hash.update(`${file}\0${content.length}\0`).update(content);
  }
  return hash.digest('hex');
}

/**
 * Calls `make`, unless the step is up to date, in which case nothing is written.
 * @param {Step} step
 * @param {() => void | Promise<void>} make
 */
export async function unlessUpToDate({ stamp, inputs, outputs, only }, make) {
  // Hashed first, so that an edit during the build causes another build.
  const source = digest(inputs, only);
  const current = () => `${source} ${digest(outputs)}\n`;
  if (filesAt(stamp).length > 0 && readFileSync(stamp, 'utf8') === current()) return;
  rmSync(stamp, { force: true });
  await make();
  mkdirSync(dirname(stamp), { recursive: true });
  writeFileSync(stamp, current());
}
