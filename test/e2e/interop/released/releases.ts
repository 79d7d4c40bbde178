// The releases whose programs must keep working, and their files from the history.
import { join } from 'node:path';
import { extractCommit } from '../../operations/upgrade/builds.ts';
import { codeBlock } from '../clients/code-block.ts';
import { cached } from '../install.ts';

export const RELEASES = [
  { version: '0.5.0', commit: 'e4e68b3' },
  { version: '0.6.0', commit: '6e9394ed' },
] as const;

export const checkoutOf = (commit: string): Promise<string> =>
  cached(`checkout-${commit}`, async (directory) => extractCommit(commit, directory));

/** The first code block that contains `text`, in a page below the docs of a checkout. */
export const snippet = (checkout: string, page: string, text: string): string =>
  codeBlock(join(checkout, 'docs', page), text);
