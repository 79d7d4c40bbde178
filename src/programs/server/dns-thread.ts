// Entry point and composition root of the DNS worker thread.
import { constants, setPriority } from 'node:os';
import { parentPort, workerData } from 'node:worker_threads';
import { serveDns, type ThreadData } from '../../integrations/dns/thread.ts';
import { assert } from '../../shared/lib/assert.ts';
import { listenAtHost } from '../../core/transport/host-listener.ts';
import { systemClock } from './system-clock.ts';

// Under CPU contention, the node's event loop has priority. Only Linux has per-thread priorities;
// elsewhere this would slow the whole process.
if (process.platform === 'linux') setPriority(constants.priority.PRIORITY_BELOW_NORMAL);

assert(parentPort !== null, 'this file runs as a worker thread');
serveDns(workerData as ThreadData, {
  port: parentPort,
  clock: systemClock,
  listen: listenAtHost,
});
