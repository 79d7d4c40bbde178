// The published images that the stack, its demo and the README use.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { type Engine, outputOf } from './engine.ts';

const COMPOSE_FILES = [
  'cluster/compose/dns.yml',
  'examples/compose/compose.yaml',
  'examples/deployment/compose.yaml',
];

export const stockImages = (): readonly string[] =>
  COMPOSE_FILES.flatMap(
    (file) => readFileSync(join(repositoryRoot(), file), 'utf8').match(/(?<=image: )\w\S+/g) ?? [],
  );

/** Pulls the stock images that are missing. Returns undefined if the stack can run. */
export function whyNoStack({ compose: [program] }: Engine): string | undefined {
  if (program !== 'docker') return '`include` needs Compose v2';
  const missing = stockImages().find(
    (image) =>
      (outputOf('docker', 'image', 'inspect', image) ?? outputOf('docker', 'pull', image)) ===
      undefined,
  );
  return missing && `the image ${missing} cannot be pulled`;
}
