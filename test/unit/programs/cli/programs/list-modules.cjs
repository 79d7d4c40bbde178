// For `node --require`: writes the paths of the loaded modules to standard error at exit.
process.on('exit', () => {
  require('node:fs').writeSync(2, JSON.stringify(Object.keys(require.cache)));
});
