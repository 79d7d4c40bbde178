// Opens a testbed for the cleanup checks, then throws or waits for a signal: hold|throw DIRECTORY.
import { leaderOf, openCheckEnvironment } from '../environment.ts';

const [mode, directory = ''] = process.argv.slice(2);
await leaderOf(await openCheckEnvironment(directory));
process.stdout.write('ready\n');
if (mode === 'throw') throw new Error('as planned');
setInterval(() => undefined, 1000);
