// Writes to a WorkLog, and responds with its token: gRPC on PORT, and HTTP on the next port.
// After SIGUSR2, HTTP requests fail. Arguments: FILE NAME PORT.
import { appendFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { serveGrpc } from '../../../../support/deployment/grpc-service.ts';

const [file = '', name, port] = process.argv.slice(2);
const token = process.env['ROLLCALL_FENCING_TOKEN'] ?? '';
let status = 200;
process.on('SIGUSR2', () => {
  status = 500;
});
setInterval(() => appendFileSync(file, `${token} ${name} ${process.pid} ${Date.now()}000\n`), 10);
createServer((_, response) => response.writeHead(status).end(token)).listen(Number(port) + 1);
// A message whose first field is the token.
await serveGrpc(`\n${String.fromCodePoint(token.length)}${token}`, undefined, 0, Number(port));
