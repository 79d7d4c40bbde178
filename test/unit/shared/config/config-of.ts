// The configuration of node n1 with the given flags.
import { loadConfig } from '../../../../src/shared/config/load-config.ts';

/** `file` is the content of any file that is read. */
export const configOf = (flags: Readonly<Record<string, string>>, environment = {}, file = '') =>
  loadConfig({
    flags: new Map(Object.entries({ 'node-id': 'n1', ...flags })),
    environment,
    readFile: () => file,
  }).config;
