// A process with ten HTTP instances of a service. The argument selects their behaviour:
// - `quick`: all respond immediately.
// - `mixed`: each handles one request at a time in 30 ms, except that the first takes ten times as
//   long and the second returns 500 immediately.
import { createServer } from 'node:http';
import { setTimeout as delay } from 'node:timers/promises';
import { listenLocally } from '../../support/free-ports.ts';

const INSTANCES = 10;
const WORK_MS = 30;

const isMixed = process.argv[2] === 'mixed';
const ports = await Promise.all(
  Array.from({ length: INSTANCES }, async (_, position) => {
    let work: Promise<unknown> = Promise.resolve();
    const server = createServer((_request, response) => {
      if (!isMixed) return void response.end('ok');
      if (position === 1) return void response.writeHead(500).end('no');
      work = work.then(() => delay(position === 0 ? 10 * WORK_MS : WORK_MS));
      void work.then(() => response.end('ok'));
    });
    return listenLocally(server);
  }),
);
process.send?.(ports);
process.once('disconnect', () => process.exit());
