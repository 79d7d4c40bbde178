// A closed loop of HTTP requests, one connection per caller, after one second of warm-up.
import { defined } from '../../../src/shared/lib/assert.ts';
import { closedLoop, type LoopResult } from './closed-loop.ts';
import { type HttpConnection, openHttp } from './http-connection.ts';
import { cpuSeconds } from './process-cpu.ts';

export interface Measured extends LoopResult {
  /** CPU time of the server process. */
  readonly cpuMicros: number;
}

export interface Load {
  readonly pid: number;
  readonly address: string;
  readonly inFlight: number;
  readonly seconds: number;
}

export type Operation = (connection: HttpConnection, sequence: number) => Promise<unknown>;

export async function measure(
  { pid, address, ...load }: Load,
  operation: Operation,
): Promise<Measured> {
  const connections = Array.from({ length: load.inFlight }, () => openHttp(address));
  const run = (seconds: number): Promise<LoopResult> =>
    closedLoop({
      ...load,
      seconds,
      maxOperations: 500_000,
      operation: async (caller, sequence) => {
        await operation(defined(connections[caller], 'a connection for each caller'), sequence);
      },
    });
  await run(1);
  const before = cpuSeconds([pid]);
  const result = await run(load.seconds);
  const cpuMicros = ((cpuSeconds([pid]) - before) / result.operations) * 1e6;
  for (const connection of connections) connection.close();
  return { ...result, cpuMicros };
}
