// Runs one probe against a server on loopback.
import { systemClock } from '../../../../src/programs/server/system-clock.ts';
import { createProber } from '../../../../src/core/probes/prober.ts';
import type { ProbeOutcome } from '../../../../src/core/ports/prober.ts';
import type { CheckTarget } from '../../../../src/core/registry/index.ts';

const prober = createProber({
  clock: systemClock,
  userAgent: 'rollcall/test',
  isLocal: true,
  lookup: async () => ['127.0.0.1'],
});

export const probe = (
  port: number,
  target: CheckTarget,
  timeoutMs = 10_000,
  host = '127.0.0.1',
): Promise<ProbeOutcome> => prober.probe({ host, port, target, timeoutMs, loopback: true });
