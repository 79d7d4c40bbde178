// The lower bounds of a change on this host, at the pace of the workload: one synchronous disk write
// and one message between two idle Node.js processes.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, constants, mkdtempSync, openSync, rmSync, writeSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pacedLoop } from '../load/paced-loop.ts';

const SECONDS = 2;
const ECHO = `const server = require('node:net').createServer({ noDelay: true }, (socket) => socket.pipe(socket));
server.listen(0, '127.0.0.1', () => console.log(server.address().port));`;

export async function diskWriteMs(everyMs: number): Promise<number> {
  const directory = mkdtempSync(join(tmpdir(), 'rollcall-floor-'));
  const { O_CREAT, O_DSYNC, O_WRONLY } = constants;
  const file = openSync(join(directory, 'log'), O_CREAT | O_DSYNC | O_WRONLY);
  const sector = Buffer.alloc(4096, 1);
  // Like a log segment, the file is allocated in advance.
  writeSync(file, Buffer.alloc(1 << 20));
  const write = async (n: number) => writeSync(file, sector, 0, sector.length, n * sector.length);
  const { p50Ms } = await pacedLoop(everyMs, SECONDS, write);
  closeSync(file);
  rmSync(directory, { recursive: true });
  return p50Ms;
}

export async function loopbackHopMs(everyMs: number): Promise<number> {
  const echo = spawn(process.execPath, ['-e', ECHO], { stdio: ['ignore', 'pipe', 'inherit'] });
  const port = Number(String(await once(echo.stdout, 'data')));
  const socket = connect({ host: '127.0.0.1', port, noDelay: true });
  await once(socket, 'connect');
  const { p50Ms } = await pacedLoop(everyMs, SECONDS, () => {
    socket.write('ping');
    return once(socket, 'data');
  });
  socket.destroy();
  echo.kill();
  return p50Ms / 2;
}
