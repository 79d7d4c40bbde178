// Resources for `using` declarations, which release them at the end of the block.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

export const closing = <T extends { close(): void }>(resource: T): T & Disposable =>
  Object.assign(resource, { [Symbol.dispose]: () => resource.close() });

export function tempDir(name: string): { readonly path: string } & Disposable {
  const path = mkdtempSync(join(tmpdir(), `rollcall-${name}-`));
  return { path, [Symbol.dispose]: () => rmSync(path, { recursive: true, force: true }) };
}
