// Puts the program together: all modules of nodes and commands in a few files. With a file for each of 570 modules, a server took half as long again to start, and
// 8 MB more memory.
import { readFileSync } from 'node:fs';
import { defineConfig, type Plugin } from 'rolldown';
import { sdkBundle } from './packaging/sdk-bundle.ts';

/** Dependencies stay outside, but for the one of which we use a small part. */
const outside = /^(?!\.|\/|\0|zod)/;

const withLicense: Plugin = {
  name: 'license',
  generateBundle() {
    const source = readFileSync('node_modules/zod/LICENSE', 'utf8');
    this.emitFile({ type: 'asset', fileName: 'parts/zod.LICENSE', source });
  },
};

/** The first file imports the others as they are named once built. */
const asBuilt: Plugin = {
  name: 'as-built',
  resolveId: (id) => (id === './main.ts' ? { id: './main.js', external: true } : undefined),
};

export default defineConfig([
  sdkBundle,
  {
    input: {
      main: 'src/cli/main.ts',
      'server/check-thread': 'src/cli/server/check-thread.ts',
      'server/dns-thread': 'src/cli/server/dns-thread.ts',
    },
    platform: 'node',
    external: outside,
    transform: { target: 'es2023' },
    plugins: [withLicense],
    logLevel: 'warn',
    output: {
      dir: 'dist/cli',
      cleanDir: true,
      chunkFileNames: 'parts/[name].js',
      comments: false,
      sourcemap: true,
      sourcemapExcludeSources: true,
    },
  },
  {
    input: 'src/cli/rollcall.cts',
    platform: 'node',
    plugins: [asBuilt],
    logLevel: 'warn',
    output: { file: 'dist/cli/rollcall.cjs', format: 'cjs', comments: false },
  },
]);
