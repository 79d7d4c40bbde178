// npm run suite -- python: clients in Python against real clusters.
import { whyNoPython } from './environment.ts';
import { generatedClient } from './generated.ts';
import { plainClient } from './plain.ts';
import { reflectionClient } from './reflection.ts';

const clients = {
  'examples/python-requests': plainClient,
  'grpcio, by reflection': reflectionClient,
  'generated from the OpenAPI document': generatedClient,
};

const reason = whyNoPython();
if (reason === undefined) {
  let failed = 0;
  for (const [name, run] of Object.entries(clients)) {
    process.stdout.write(`${name}\n`);
    await run().catch((error: unknown) => {
      failed++;
      process.stdout.write(`  ${error instanceof Error ? error.message : String(error)}\n`);
    });
  }
  process.stdout.write(`${Object.keys(clients).length - failed} passed, ${failed} failed\n`);
  if (failed > 0) process.exitCode = 1;
} else process.stdout.write(`skipped: ${reason}\n`);
