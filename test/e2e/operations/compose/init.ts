// Tests the image's entry point: orphans are reaped, and signals, exit codes and variables pass.
import { expect } from 'vitest';
import { buildImage, containerCommands } from './first-start.ts';
import type { Trial } from './trial.ts';

/** The orphan's entry in /proc remains while it is a zombie. */
const awaitReaping = `orphan=$(sh -c 'sleep 0.1 & echo $!'); timeout 20 sh -c "while [ -e /proc/$orphan ]; do sleep 0.1; done"`;

export async function checkInit(trial: Trial): Promise<void> {
  const { cluster } = trial;
  await buildImage(trial);
  await cluster.run(containerCommands('start'));
  expect(await cluster.compose('exec', '-T', 'n1', 'readlink', '/proc/1/exe')).toMatch(/node$/m);
  const start = async (args: string): Promise<string> => {
    const flags = `--network ${cluster.network} --label com.docker.compose.project=${cluster.project} -e a.b=c`;
    return (
      await cluster.run(`docker run -d ${flags} $ROLLCALL_IMAGE --endpoints n1:7400 ${args}`)
    ).trim();
  };
  const program = `process.on("SIGTERM", () => process.exit(7)); net.createServer().listen(8080); console.log("a.b=" + process.env["a.b"])`;
  for (const [args, ready, exitCode] of [
    ['agent --config-dir /mnt', /\S/, 0],
    [`run --service init --port 8080 -- node -e '${program}'`, /a\.b=c/, 7],
  ] as const) {
    const container = await start(args);
    await expect
      .poll(() => cluster.run(`docker logs ${container} 2>&1`), { timeout: 60_000 })
      .toMatch(ready);
    await cluster.docker('exec', container, 'sh', '-c', awaitReaping);
    await cluster.docker('stop', '-t', '60', container);
    expect(Number(await cluster.docker('wait', container)), args).toBe(exitCode);
  }
}
