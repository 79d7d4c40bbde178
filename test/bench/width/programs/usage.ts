// Preloaded into a command: writes its resource usage to the file WIDTH_USAGE when it exits.
import { writeFileSync } from 'node:fs';
import { isMainThread } from 'node:worker_threads';

const file = process.env['WIDTH_USAGE'];
// The processes that the command starts must not replace the file.
delete process.env['WIDTH_USAGE'];
if (isMainThread && file !== undefined)
  process.on('exit', () => writeFileSync(file, JSON.stringify(process.resourceUsage())));
