// The tools and the private namespaces of the docker suite.
import { condaInstall } from '../../../support/conda.ts';
import { ISOLATION, whyNoNamespaces } from '../tools/namespaces.ts';

export const composeDirectory = (): string => condaInstall('docker-compose=5.5.1');
export const podmanDirectory = (): string => condaInstall('podman=5.8.2');

/** See `Scenarios.isolation`. */
export function isolation(): readonly string[] {
  if (whyNoNamespaces() !== undefined) return [];
  composeDirectory();
  podmanDirectory();
  return ISOLATION;
}
