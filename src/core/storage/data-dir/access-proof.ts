// Proof of write access to a node's data directory, which authorizes replacing a lost admin token.
// The CLI writes a secret to a file there and sends the same secret to the node. The file exists
// only while the CLI waits for the response.
import { chown, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { IDENTITY_FILE } from './identity.ts';

const SECRET_FILE = 'access-proof';

/**
 * Keeps the secret file in place while `work` runs. Rejects if the directory has no node data or is
 * not writable.
 */
export async function withSecretFile<T>(
  dataDir: string,
  secret: string,
  work: () => Promise<T>,
): Promise<T> {
  const path = join(dataDir, SECRET_FILE);
  const owner = await stat(join(dataDir, IDENTITY_FILE)).catch((cause: unknown) => {
    throw new Error(`--data-dir: ${dataDir} contains no node data`, { cause });
  });
  try {
    await rm(path, { force: true });
    await writeFile(path, secret, { mode: 0o600, flag: 'wx' });
    // The node may run as a different user, for example in a container.
    if (process.getuid?.() === 0) await chown(path, owner.uid, owner.gid);
    return await work();
  } finally {
    await rm(path, { force: true });
  }
}

/** Returns the current secret, or '' if there is none. */
export async function readSecretFile(dataDir: string): Promise<string> {
  const text = await readFile(join(dataDir, SECRET_FILE), 'utf8').catch(() => '');
  return text.trim();
}
