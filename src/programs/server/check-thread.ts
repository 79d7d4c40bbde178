// Entry point and composition root of the health check worker thread.
import { parentPort, workerData } from 'node:worker_threads';
import { systemLookup } from '../../core/probes/host-addresses.ts';
import { type ParentPort, serveProbes } from '../../core/probes/probe-thread.ts';
import { createProber, type ProberOptions } from '../../core/probes/prober.ts';
import { defined } from '../../shared/lib/assert.ts';
import { systemClock } from './system-clock.ts';

export type CheckThreadData = Pick<
  ProberOptions,
  'checkTargets' | 'failureBodyBytes' | 'failureBodyTargets' | 'isLocal' | 'userAgent'
>;

const options = workerData as CheckThreadData;
const prober = createProber({ ...options, clock: systemClock, lookup: systemLookup });
const parent = defined(parentPort, 'this file runs as a worker thread');
serveProbes(prober, parent as ParentPort, (callback) => systemClock.defer(callback));
