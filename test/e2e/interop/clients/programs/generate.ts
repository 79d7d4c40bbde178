// `npm run gen:clients`: updates the generated code of the Go and Python clients.
import { CLIENTS, generate } from '../toolchain.ts';

await generate(CLIENTS);
