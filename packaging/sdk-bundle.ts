// The build of the SDK: one CommonJS implementation that reads no files of its own, and ES modules
// that re-export it (docs/development/source.md).
import { readFileSync } from 'node:fs';
import { posix, resolve } from 'node:path';
import { minifySync } from 'oxc-minify';
import type { Plugin, RolldownOptions } from 'rolldown';

/**
 * Turns the import of the optional OpenTelemetry API into a guarded `require`. Bundlers put an
 * `import()` into a file of its own, and accept a missing module only inside `try`.
 */
const requireTracing: Plugin = {
  name: 'require-tracing',
  transform: (code) =>
    code.replace(
      /(?<=\?\?= )import\(['"]@opentelemetry\/api['"]\)/,
      `(async () => { try { return require('@opentelemetry/api'); } catch {} })()`,
    ),
};

/** msgpackr is the largest part of the test registry. */
const minifyMsgpackr: Plugin = {
  name: 'minify-msgpackr',
  transform: (code, id) =>
    /node_modules.msgpackr/.test(id) ? minifySync(id, code, { module: true }).code : undefined,
};

/**
 * The test registry contains the whole state machine, so it is minified. Each function keeps its
 * name and a line of its own for stack traces, and the SDK itself stays readable.
 */
const shortenTestRegistry: Plugin = {
  name: 'shorten-test-registry',
  // After `renderChunk`, the bundler would format the code again.
  generateBundle(_options, bundle) {
    for (const chunk of Object.values(bundle)) {
      if (chunk.type !== 'chunk' || !chunk.fileName.endsWith('test-registry.js')) continue;
      const keepNames = { function: true, class: true };
      const options = {
        compress: { target: 'es2023', keepNames },
        mangle: { toplevel: true, keepNames },
      };
      const { code } = minifySync(chunk.fileName, chunk.code, options);
      chunk.code = code.replaceAll(/(?<=[;}])(?=function\*? ?[\w$]+\()/g, '\n');
    }
  },
};

/** Adds the ES module of each entry with its types, and the license of what is bundled. */
const packageFiles: Plugin = {
  name: 'package-files',
  generateBundle(_options, bundle) {
    const emit = (fileName: string, source: string): void =>
      void this.emitFile({ type: 'asset', fileName, source });
    emit('commonjs/package.json', '{ "type": "commonjs" }\n');
    emit('commonjs/msgpackr.LICENSE', readFileSync('node_modules/msgpackr/LICENSE', 'utf8'));
    const license = readFileSync('node_modules/fastest-levenshtein/LICENSE.md', 'utf8');
    emit('commonjs/fastest-levenshtein.LICENSE', license);
    for (const chunk of Object.values(bundle)) {
      if (chunk.type !== 'chunk' || !chunk.isEntry) continue;
      const from = posix.relative(posix.dirname(chunk.name), chunk.fileName);
      emit(`${chunk.name}.js`, `export { ${chunk.exports.join(', ')} } from '${from}';\n`);
      emit(`${chunk.name}.d.ts`, `export * from '${from}';\n`);
    }
  },
};

// In an ES module bundle by esbuild, `require` of a built-in module throws unless there is a global
// `require`. grpc-js needs one, so it exists while the SDK loads.
const PROVIDE_REQUIRE = `let lacksRequire = false;
try { require('node:http2'); } catch { lacksRequire = true; }
if (lacksRequire) globalThis.require = (name) => process.getBuiltinModule(name);`;
const REMOVE_REQUIRE = 'if (lacksRequire) delete globalThis.require;';

export const sdkBundle: RolldownOptions = {
  input: {
    'client/sdk': 'src/client/sdk.ts',
    'client/testing/test-registry': 'src/client/testing/test-registry.ts',
  },
  platform: 'node',
  // As a dependency, msgpackr would install native code. Only its JavaScript part is used.
  // fastest-levenshtein is too small to be worth a dependency.
  external: /^(?!\.|\/|\0|msgpackr|fastest-levenshtein)/,
  resolve: { alias: { 'msgpackr/pack': resolve('node_modules/msgpackr/index.js') } },
  // Applications' bundlers and test runners parse this code, and may not know `using`.
  transform: { target: 'es2023' },
  plugins: [requireTracing, minifyMsgpackr, shortenTestRegistry, packageFiles],
  logLevel: 'warn',
  experimental: { attachDebugInfo: 'none' },
  output: {
    dir: 'dist',
    format: 'cjs',
    strict: true,
    entryFileNames: 'commonjs/[name].js',
    // By default, the shared chunk is named after whichever module comes last.
    chunkFileNames: ({ moduleIds }) =>
      `commonjs/parts/${moduleIds.length > 1 ? 'rollcall' : '[name]'}.js`,
    comments: false,
    intro: ({ isEntry }) => (isEntry ? PROVIDE_REQUIRE : ''),
    outro: ({ isEntry }) => (isEntry ? REMOVE_REQUIRE : ''),
  },
};
