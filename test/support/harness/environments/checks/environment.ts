// The fixture for the testbed self-tests: a running cluster with a leader, and helpers for writes.
import { join } from 'node:path';
import { callNode } from '../../../grpc-client.ts';
import { untilLeader } from '../../../leader.ts';
import { repositoryRoot } from '../../../repository-root.ts';
import type { Capability, Testbed, TestbedNode } from '../testbed.ts';
import { openTestbed } from '../open-testbed.ts';

/** A test of one capability, verified by its effect. */
export interface Check {
  readonly title: string;
  readonly needs: readonly Capability[];
  /** Resolves with the observed effect; rejects if there was none. */
  readonly run: (testbed: Testbed) => Promise<string>;
}

export function expect(condition: boolean, message: string): asserts condition {
  if (!condition) throw new Error(message);
}

/** Starts three servers built from this tree. */
export async function openCheckEnvironment(directory: string): Promise<Testbed> {
  const main = join(repositoryRoot(), 'dist', 'cli', 'main.js');
  const testbed = await openTestbed({ nodes: 3, directory, main, environment: {} });
  for (const node of testbed.nodes) node.start();
  return testbed;
}

/** The leader as reported by a majority. */
export const leaderOf = (testbed: Testbed): Promise<TestbedNode> =>
  untilLeader(() => testbed.nodes, 30_000);

const writeTimeoutMs = 20_000;

/** Registers an instance through this node. */
export async function register(node: TestbedNode, instanceId: string): Promise<void> {
  const fields = {
    service_name: 'fault-check',
    instance_id: instanceId,
    host: '10.0.0.1',
    port: 1,
  };
  const request = { instance: { ...fields, ttl_ms: 3_600_000 }, request_id: `write-${instanceId}` };
  await callNode(node.clientAddress, writeTimeoutMs, 'register', request);
}

/** The latency of one write, in milliseconds. */
export async function writeLatency(node: TestbedNode, instanceId: string): Promise<number> {
  const beganAtMs = performance.now();
  await register(node, instanceId);
  return performance.now() - beganAtMs;
}
