#!/usr/bin/env node
// The entry point. It is CommonJS because loading an ES module starts libuv's thread pool, whose
// size is read only once. LevelDB, the log and DNS lookups share the pool, and the default of 4
// threads is too small.
process.env['UV_THREADPOOL_SIZE'] ??= '8';
void import('./main.ts');
