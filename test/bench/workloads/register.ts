// Registration throughput over unary calls to all nodes, each with its own TTL and durable on a
// quorum. A round is invalid unless the system's durable write counter matches the
// acknowledgements.
import { defined } from '../../../src/shared/lib/assert.ts';
import { closedLoop } from '../load/closed-loop.ts';
import { connectToAll } from '../load/grpc-connection.ts';
import { cpuSeconds } from '../load/process-cpu.ts';
import { figure, generatorLoadName, noRegression, type Workload } from './workload.ts';

const connectionCount = 9;

export const register: Workload = {
  name: 'register',
  bounds: [noRegression(/^registrations /)],
  summary: 'unary registrations with own TTL to all nodes; etcd: lease grant and put',
  inFlight: [1, 16, 256],
  warm: true,
  secure: true,
  run: async (target, { seconds, inFlight, round }) => {
    const connections = connectToAll(target.addresses, connectionCount);
    const positionBefore = await target.position();
    const cpuBefore = cpuSeconds(target.pids());
    const result = await closedLoop({
      inFlight,
      seconds,
      maxOperations: 200_000,
      operation: (_caller, sequence) =>
        target.register(
          defined(connections[sequence % connections.length], 'a connection'),
          `bench-${sequence % 50}`,
          `bench-${round}-${inFlight}-${sequence}`,
        ),
    });
    const cpu = cpuSeconds(target.pids()) - cpuBefore;
    const moved = (await target.position()) - positionBefore;
    for (const connection of connections) connection.close();
    const expected = result.operations * target.positionsPerRegistration;
    const problems: string[] = [];
    if (result.errors > 0) problems.push(`${result.errors} errors (${result.firstError ?? ''})`);
    if (moved < expected || moved > expected + inFlight + 10) {
      problems.push(`the log moved by ${moved} for ${expected} acknowledged entries`);
    }
    const at = `at ${inFlight} in flight`;
    return {
      void: problems.length > 0 ? problems.join('; ') : undefined,
      figures: [
        figure(`registrations ${at}`, result.perSecond, '/s', 'higher'),
        figure(`p50 ${at}`, result.p50Ms, 'ms', 'lower'),
        figure(`p99 ${at}`, result.p99Ms, 'ms', 'lower'),
        figure(`server CPU for each ${at}`, (cpu / result.operations) * 1e6, 'us', 'lower'),
        figure(`${generatorLoadName} ${at}`, result.generatorLoad, '', 'lower'),
      ],
    };
  },
};
