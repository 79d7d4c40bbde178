#!/usr/bin/env node
// The entry point. An older Node must be able to parse it, to learn which version is required.
const MIN_NODE = 26;

if (Number.parseInt(process.versions.node, 10) < MIN_NODE) {
  process.stderr.write(
    `rollcall needs Node ${MIN_NODE} or newer, but ${process.execPath} is ${process.version}: upgrade Node\n`,
  );
  // EXIT.usage, after which the systemd unit does not restart a node.
  process.exitCode = 2;
} else {
  // Set before anything starts libuv's thread pool. LevelDB, the log and DNS lookups share the
  // pool, and the default of 4 threads is too small.
  process.env['UV_THREADPOOL_SIZE'] ??= '8';
  void import('./main.ts');
}
