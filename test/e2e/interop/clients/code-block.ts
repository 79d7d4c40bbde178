// Reads the commands and programs of the manual, so that tests run exactly those.
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { defined } from '../../../../src/shared/lib/assert.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';

/** The first code block of a page that contains `text`. A relative path starts in docs. */
export function codeBlock(page: string, text: string): string {
  const content = readFileSync(resolve(repositoryRoot(), 'docs', page), 'utf8');
  const blocks = [...content.matchAll(/^```\w*\n([^]*?)^```$/gm)].map(([, code = '']) => code);
  const block = blocks.find((code) => code.includes(text));
  return defined(block, `${page} has ${text}`).replaceAll('/path/to/rollcall', repositoryRoot());
}
