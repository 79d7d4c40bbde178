#!/bin/sh
# Builds dist/console: browser ES modules next to copies of the libraries. Nothing is
# bundled, so the served modules match the source files.
set -eu
cd "$(dirname "$0")/../.."
rm -rf dist/console
node_modules/.bin/tsc -p src/console
# tsc writes console/ and lib/. The page's import map redirects ../lib/ to the latter.
mv dist/console/console/* dist/console
rmdir dist/console/console
cp node_modules/eventsource-parser/dist/index.js dist/console/eventsource-parser.js
node src/console/minify.mjs
cd node_modules
cp ../src/console/index.html ../src/console/page.css ../src/console/icon.svg preact/dist/preact.mjs preact/hooks/dist/hooks.mjs \
  preact/jsx-runtime/dist/jsxRuntime.mjs uplot/dist/uPlot.min.css ../dist/console
# The minified build is only available as a script, so append an export to make it a module.
{ cat uplot/dist/uPlot.iife.min.js; echo 'export default uPlot;'; } >../dist/console/uplot.mjs
