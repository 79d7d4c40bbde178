// For `--dry-run`: finds the copies and nodes that the local cluster would not store as they are.
import { ClientError, type RegistryClient, runBounded, isConflict } from '../../../client/index.ts';
import { isClientAgent, SERF_CHECK_ID } from '../../../shared/model/consul/names.ts';
import type { Validate } from '../../mirror/dry-run.ts';
import type { Catalog } from './catalog.ts';
import type { Finding } from './findings.ts';
import { CONCURRENT_REQUESTS } from './http-client.ts';
import { type NodeImporter, type NodeWrite } from './node-importer.ts';

/** No instance has this generation, so the cluster validates the request and then rejects it. */
const IMPOSSIBLE_GENERATION = 2 ** 52;

export class Rehearsal {
  readonly findings: Finding[] = [];
  readonly #client: RegistryClient;
  #wasDenied = false;

  constructor(client: RegistryClient) {
    this.#client = client;
  }

  /** Asks the cluster, because its limits are configurable. */
  readonly validate: Validate = async (instance) => {
    const subject = instance.instance_id ?? '';
    try {
      await this.#client.register({ instance, if_generation: IMPOSSIBLE_GENERATION });
    } catch (error) {
      if (isConflict(error)) return undefined;
      if (!(error instanceof ClientError) || error.fate !== 'final') throw error;
      const problem = error.message.replace(/^instance[.:] ?/, '');
      if (error.status !== 'PERMISSION_DENIED') {
        this.findings.push({ kind: 'rejected', subject, problem: `not copied: ${problem}` });
        return problem;
      }
      // The real run may use another token.
      if (!this.#wasDenied) this.findings.push({ kind: 'permission', subject, problem });
      this.#wasDenied = true;
    }
    return undefined;
  };

  /** Returns the writes of nodes that would succeed. */
  async planNodes(nodes: NodeImporter, catalog: Catalog): Promise<readonly NodeWrite[]> {
    const assigned = [...nodes.assign(catalog)];
    const bound = new Set(
      assigned.flatMap(([agent, { name }]) => (isClientAgent(agent) ? name : [])),
    );
    for (const { id, node } of catalog.nodeChecks) {
      if (id !== SERF_CHECK_ID || bound.has(node)) continue;
      const problem =
        'its agent has failed or shares its address, so moved applications lose this node: ' +
        'use catalog/register?bind=ADDRESS';
      this.findings.push({ kind: 'node', subject: node, problem });
    }
    const writes = new Set(nodes.plan(catalog));
    const failure = await runBounded([...writes], CONCURRENT_REQUESTS, async (write) => {
      if (write.instance && (await this.validate(write.instance))) writes.delete(write);
    });
    if (failure !== undefined) throw failure;
    return [...writes];
  }
}
