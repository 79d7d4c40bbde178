// Bundles the server and the CLI into a few files. With one file for each of the 570 modules, a
// server took 50 % longer to start and used 8 MB more memory.
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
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

/** This CommonJS module exports a Buffer, for each byte of which an import would define a getter. */
const wasmAsModule: Plugin = {
  name: 'wasm-as-module',
  load: {
    filter: { id: /llhttp-wasm\.js$/ },
    handler(id) {
      const bytes: Buffer = createRequire(import.meta.url)(id);
      return `export default Buffer.from('${bytes.toString('base64')}', 'base64');`;
    },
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
    plugins: [withLicense, wasmAsModule],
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
