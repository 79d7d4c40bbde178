// The names and addresses by which an instance identifies its machine.
import { canonicalHost } from '../../../shared/model/routing/endpoint.ts';
import { hostOf } from './body-scan.ts';
import { agentOf } from './origin-codec.ts';
import type { InstanceRecord } from './types.ts';

/** The instance's host and agent, each as its `canonicalHost`. */
export const machineNamesOf = (record: InstanceRecord): readonly string[] =>
  [hostOf(record), agentOf(record)].filter((name) => name !== '').map(canonicalHost);
