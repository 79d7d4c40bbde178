// Bundles the server and the CLI into a few files. With one file for each of the 570 modules, a
// server took 50 % longer to start and used 8 MB more memory.
import { readFileSync } from 'node:fs';
import { defineConfig, type Plugin } from 'rolldown';
import { sdkBundle } from './packaging/sdk-bundle.ts';

/** Dependencies stay external, except those of which only a small part is used. */
const outside = /^(?!\.|\/|\0|zod|undici)/;

const withLicense: Plugin = {
  name: 'license',
  generateBundle() {
    for (const name of ['zod', 'undici']) {
      const source = readFileSync(`node_modules/${name}/LICENSE`, 'utf8');
      this.emitFile({ type: 'asset', fileName: `parts/${name}.LICENSE`, source });
    }
  },
};

/** Makes the launcher import the entry point by its built name. */
const asBuilt: Plugin = {
  name: 'as-built',
  resolveId: (id) => (id === './main.ts' ? { id: './main.js', external: true } : undefined),
};

export default defineConfig([
  sdkBundle,
  {
    input: {
      main: 'src/programs/cli/main.ts',
      'server/check-thread': 'src/programs/server/check-thread.ts',
      'server/dns-thread': 'src/programs/server/dns-thread.ts',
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
    input: 'src/programs/cli/rollcall.cts',
    platform: 'node',
    plugins: [asBuilt],
    logLevel: 'warn',
    output: { file: 'dist/cli/rollcall.cjs', format: 'cjs', comments: false },
  },
]);
