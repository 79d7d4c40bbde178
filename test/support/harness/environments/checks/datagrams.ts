// Sends UDP datagrams between node hosts to measure packet loss, which TCP would hide.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { run } from '../command.ts';
import type { TestbedNode } from '../testbed.ts';
import { ipOf } from '../peer-network.ts';
import { defined } from '../../../../../src/shared/lib/assert.ts';

const port = 7500;

/** Reports when it is listening, and prints the number received when its input ends. */
const receiver = `
  let count = 0;
  const socket = require('node:dgram').createSocket('udp4', () => { count += 1; });
  socket.bind(${port}, () => console.log('ready'));
  process.stdin.on('end', () => { console.log(count); process.exit(); }).resume();
`;

/** Sends sequentially, so that no queue overflows. */
const sender = `
  const [address, count] = process.argv.slice(1);
  const socket = require('node:dgram').createSocket('udp4');
  let sent = 0;
  const next = () => {
    if (sent === Number(count)) return setTimeout(() => socket.close(), 200);
    sent += 1;
    socket.send('datagram', ${port}, address, () => setImmediate(next));
  };
  next();
`;

const netnsOf = (node: TestbedNode): readonly string[] => [`--net=/proc/${node.pid}/ns/net`, '--'];

/** Sends `count` datagrams and returns how many arrived. */
export async function countDelivered(
  from: TestbedNode,
  to: TestbedNode,
  count: number,
): Promise<number> {
  const listening = spawn('nsenter', [...netnsOf(to), process.execPath, '-e', receiver], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  const lines = createInterface({ input: listening.stdout })[Symbol.asyncIterator]();
  try {
    await lines.next();
    const send = [process.execPath, '-e', sender, ipOf(to), String(count)];
    await run('nsenter', [...netnsOf(from), ...send]);
    const ended = once(listening, 'exit');
    listening.stdin.end();
    const { value } = await lines.next();
    await ended;
    return Number(defined(value, 'the receiver printed its count'));
  } finally {
    listening.kill('SIGKILL');
  }
}
