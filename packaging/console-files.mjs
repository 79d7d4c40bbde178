// Completes the console's directory: minified ES modules next to copies of the libraries. Nothing
// is bundled, so the served modules match the source files.
import { copyFileSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { minifySync } from 'oxc-minify';

const COPIED = [
  'src/programs/console/index.html',
  'src/programs/console/page.css',
  'src/programs/console/icon.svg',
  'node_modules/preact/dist/preact.mjs',
  'node_modules/preact/hooks/dist/hooks.mjs',
  'node_modules/preact/jsx-runtime/dist/jsxRuntime.mjs',
  'node_modules/uplot/dist/uPlot.min.css',
];

/** @param {string} folder The output of tsc. */
export function assembleConsole(folder) {
  // The console uses only the types of schema/.
  rmSync(join(folder, 'shared/schema'), { recursive: true });
  const parser = 'node_modules/eventsource-parser/dist/index.js';
  copyFileSync(parser, join(folder, 'eventsource-parser.js'));
  for (const name of readdirSync(folder, { recursive: true })) {
    if (!name.endsWith('.js')) continue;
    const file = join(folder, name);
    writeFileSync(file, minifySync(name, readFileSync(file, 'utf8'), { module: true }).code);
  }
  for (const file of COPIED) copyFileSync(file, join(folder, basename(file)));
  for (const name of ['preact', 'uplot', 'eventsource-parser'])
    copyFileSync(`node_modules/${name}/LICENSE`, join(folder, `${name}.LICENSE`));
  // The minified build is only available as a script, so append an export to make it a module.
  const uplot = readFileSync('node_modules/uplot/dist/uPlot.iife.min.js', 'utf8');
  writeFileSync(join(folder, 'uplot.mjs'), `${uplot}export default uPlot;\n`);
}
