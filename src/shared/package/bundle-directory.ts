// Locates the built program, from which child processes and threads are started. The build bundles
// modules, so this code may run in any output file.
import { findUp } from './find-up.ts';
import { defined } from '../lib/assert.ts';

/** The directory that contains main.js. */
export const bundleDirectory = (): string =>
  defined(findUp('cli', 'main.js'), 'cli/main.js must exist: build the program first');
