#!/usr/bin/env node
// The entry point. It sizes libuv's thread pool before anything starts it. LevelDB, the log and DNS
// lookups share the pool, and the default of 4 threads is too small.
process.env['UV_THREADPOOL_SIZE'] ??= '8';
void import('./main.ts');
