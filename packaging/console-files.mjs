// Builds the console's directory: one minified ES module next to copies of the libraries.
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { build } from 'rolldown';

const COPIED = [
  'src/programs/console/index.html',
  'src/programs/console/page.css',
  'src/programs/console/icon.svg',
  'node_modules/preact/dist/preact.mjs',
  'node_modules/preact/hooks/dist/hooks.mjs',
  'node_modules/preact/jsx-runtime/dist/jsxRuntime.mjs',
  'node_modules/uplot/dist/uPlot.min.css',
];

/** @param {string} folder */
export async function assembleConsole(folder) {
  await build({
    input: {
      'programs/console/main': 'src/programs/console/main.tsx',
      'eventsource-parser': 'node_modules/eventsource-parser/dist/index.js',
    },
    // The import map of index.html resolves these.
    external: /^(?:preact|uplot|eventsource-parser)/,
    tsconfig: 'src/programs/console/tsconfig.json',
    output: { dir: folder, cleanDir: true, minify: true, comments: false },
  });
  for (const file of COPIED) copyFileSync(file, join(folder, basename(file)));
  for (const name of ['preact', 'uplot', 'eventsource-parser'])
    copyFileSync(`node_modules/${name}/LICENSE`, join(folder, `${name}.LICENSE`));
  copyFileSync('node_modules/pretty-bytes/license', join(folder, 'pretty-bytes.LICENSE'));
  // The minified build is only available as a script, so append an export to make it a module.
  const uplot = readFileSync('node_modules/uplot/dist/uPlot.iife.min.js', 'utf8');
  writeFileSync(join(folder, 'uplot.mjs'), `${uplot}export default uPlot;\n`);
}
