// A provider for `rollcall run`. Usage: provider.js NAME PORT. On SIGTERM it fails every new call,
// and exits as soon as the in-flight calls have finished, so a drain that ends early fails calls.
import { Backend } from '../backend.ts';

const [name = '', port = ''] = process.argv.slice(2);
const backend = await Backend.start(name, { port: Number(port), latencyMs: 30 });
process.once('SIGTERM', () => void backend.finish().then(() => process.exit(0)));
