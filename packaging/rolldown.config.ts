// Bundles the server and the CLI as CommonJS, which loads faster than ES modules (docs/development/source.md).
import { readdirSync, readFileSync } from 'node:fs';
import { createRequire, isBuiltin } from 'node:module';
import { basename, isAbsolute, join, relative } from 'node:path';
import { defineConfig, type Plugin } from 'rolldown';
import { sdkBundle } from './sdk-bundle.ts';

/**
 * Dependencies stay external, except those of which only a small part is used, and msgpackr, which
 * `require` would load with its native addon.
 */
const BUNDLED = /^(?:zod|undici|msgpackr|pretty-bytes|@exodus\/bytes)(?:\/|$)/;

/** The imports of a bundled package are bundled with it. */
const isExternal = (id: string, importer = ''): boolean =>
  isBuiltin(id) ||
  !(/^[.\0]/.test(id) || isAbsolute(id) || BUNDLED.test(id) || isDependency(importer));

const isDependency = (path: string): boolean => relative('.', path).includes('node_modules');

/** Adds the package.json that sets the module format, and the license of each bundled package. */
const packageFiles: Plugin = {
  name: 'package-files',
  generateBundle(_options, bundle) {
    const emit = (fileName: string, source: string): void =>
      void this.emitFile({ type: 'asset', fileName, source });
    emit('package.json', '{ "type": "commonjs" }\n');
    const folders = Object.values(bundle)
      .flatMap((file) => (file.type === 'chunk' ? file.moduleIds : []))
      .flatMap((id) => /^.*node_modules[\\/](?:@[^\\/]+[\\/])?[^\\/]+/.exec(id) ?? []);
    for (const folder of new Set(folders)) {
      const license = readdirSync(folder).find((name) => /^license/i.test(name)) ?? 'LICENSE';
      emit(`parts/${basename(folder)}.LICENSE`, readFileSync(join(folder, license), 'utf8'));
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
      'lease-watchdog': 'src/programs/cli/run/lease-watchdog-main.ts',
      'server/check-thread': 'src/programs/server/check-thread.ts',
      'server/dns-thread': 'src/programs/server/dns-thread.ts',
    },
    platform: 'node',
    external: isExternal,
    // An index.ts only re-exports, so a command loads just the modules that it uses from it.
    treeshake: {
      moduleSideEffects: [{ test: /src.(?:client|core.\w+).index\.ts$/, sideEffects: false }],
    },
    transform: { target: 'node26' },
    plugins: [packageFiles, wasmAsModule],
    logLevel: 'warn',
    output: {
      dir: 'dist/cli',
      cleanDir: true,
      format: 'cjs',
      strict: true,
      exports: 'named',
      chunkFileNames: 'parts/[name].js',
      comments: false,
      // V8 keeps a file's text in memory, with two bytes per character unless it is ASCII.
      minify: {
        compress: false,
        mangle: false,
        codegen: { removeWhitespace: false, asciiOnly: true },
      },
      sourcemap: true,
      sourcemapExcludeSources: true,
    },
  },
  {
    input: 'src/programs/cli/rollcall.cts',
    platform: 'node',
    plugins: [asBuilt],
    logLevel: 'warn',
    output: {
      file: 'dist/cli/rollcall.cjs',
      format: 'cjs',
      dynamicImportInCjs: false,
      comments: false,
    },
  },
]);
