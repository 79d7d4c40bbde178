// Socket.IO servers or clients; runs in a folder where both packages are installed.
// argv: `serve PORT...`, or `connect URL COUNT`, which prints each session's outcome as JSON.
import { createServer } from 'node:http';
import { createRequire } from 'node:module';

const installed = createRequire(`${process.cwd()}/`);
const [mode, ...rest] = process.argv.slice(2);

function serve(port) {
  const server = createServer();
  const { Server } = installed('socket.io');
  new Server(server).on('connection', (socket) => socket.on('port', (reply) => reply(port)));
  server.listen(Number(port), '127.0.0.1');
}

/** Starts with long polling, upgrades to WebSocket, and resolves with the server's port. */
async function connect(url, user) {
  const extraHeaders = { 'X-User': `user-${user}` };
  const options = { forceNew: true, reconnection: false, withCredentials: true, extraHeaders };
  const socket = installed('socket.io-client').io(url, options);
  try {
    return await new Promise((resolve, reject) => {
      const { engine } = socket.io;
      engine.on('upgrade', () => socket.emit('port', resolve));
      engine.on('upgradeError', reject);
      engine.on('close', (reason, cause) => {
        reject(new Error(`${reason} ${cause?.message} ${cause?.description}`));
      });
    });
  } catch (error) {
    return `failed: ${String(error)}`;
  } finally {
    socket.close();
  }
}

if (mode === 'serve') rest.forEach(serve);
else {
  const sessions = Array.from({ length: Number(rest[1]) }, (_, user) => connect(rest[0], user));
  console.log(JSON.stringify(await Promise.all(sessions)));
  process.exit();
}
