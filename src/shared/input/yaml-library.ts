// Loads the YAML library on first use. Most commands and nodes need none of its 70 modules.
import { createRequire } from 'node:module';

export const yamlLibrary = (): typeof import('yaml') => createRequire(import.meta.url)('yaml');
