// Whether all of 127.0.0.0/8 can be bound, as on Linux but not on macOS. It is probed, so that the
// tests also run under .ci/macos-limits.
import { createServer } from 'node:net';

export const hasLoopbackRange = await new Promise<boolean>((resolve) => {
  const server = createServer().once('error', () => resolve(false));
  server.listen(0, '127.0.0.2', () => server.close(() => resolve(true)));
});

export const NO_LOOPBACK_RANGE = 'the only IPv4 loopback address of this host is 127.0.0.1';
