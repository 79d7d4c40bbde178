// Builds an image from the host's static BusyBox, so that no image registry is needed.
import { copyFileSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { run } from '../harness/environments/command.ts';

export const IMAGE = 'localhost/rollcall-busybox';

/** Runs the engine's command line, and returns its output. */
export type EngineCli = (...args: readonly string[]) => Promise<string>;

const SCRIPTS = {
  // Like many servers, it exits at SIGTERM without finishing its requests. SIGUSR1 is a crash.
  'bin/serve': `trap 'exit 0' TERM; trap 'exit 3' USR1; trap : HUP
[ -n "$IDLE" ] || listen
sleep 1000000 &
while :; do wait; done`,
  'bin/listen': 'httpd -p "$PORT" -h /www',
  // httpd closes each connection, but does not announce it for a script.
  'www/cgi-bin/slow': String.raw`sleep 0.3; printf 'Connection: close\r\nContent-Length: 2\r\n\r\nok'`,
};

export async function importImage(cli: EngineCli): Promise<void> {
  const root = mkdtempSync(join(tmpdir(), 'rollcall-image-'));
  try {
    for (const name of ['bin', 'www/cgi-bin']) mkdirSync(join(root, name), { recursive: true });
    copyFileSync((await run('sh', ['-c', 'command -v busybox'])).trim(), join(root, 'bin/busybox'));
    for (const name of ['sh', 'httpd', 'sleep', 'touch', 'rm'])
      symlinkSync('busybox', join(root, 'bin', name));
    for (const [path, text] of Object.entries(SCRIPTS))
      writeFileSync(join(root, path), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
    writeFileSync(join(root, 'www/index.html'), 'ok');
    await run('tar', ['-C', root, '-cf', join(root, 'image.tar'), 'bin', 'www']);
    const changes = ['CMD ["/bin/serve"]', 'EXPOSE 8080', 'ENV PORT=8080'];
    await cli('import', ...changes.flatMap((one) => ['-c', one]), join(root, 'image.tar'), IMAGE);
  } finally {
    rmSync(root, { recursive: true });
  }
}
