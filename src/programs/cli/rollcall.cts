#!/usr/bin/env node
// The entry point. It reports an older Node, so that Node must be able to parse it.
const MIN_NODE = { major: 26, minor: 1 };

const [major = 0, minor = 0] = process.versions.node.split('.').map(Number);
if (major < MIN_NODE.major || (major === MIN_NODE.major && minor < MIN_NODE.minor)) {
  process.stderr.write(
    `rollcall needs Node ${MIN_NODE.major}.${MIN_NODE.minor} or newer, but ${process.execPath} is ${process.version}: upgrade Node\n`,
  );
  // EXIT.usage, after which the systemd unit does not restart a node.
  process.exitCode = 2;
} else {
  // Set before anything starts libuv's thread pool. LevelDB, the log and DNS lookups share the
  // pool, and the default of 4 threads is too small.
  process.env['UV_THREADPOOL_SIZE'] ??= '8';
  void import('./main.ts');
}
