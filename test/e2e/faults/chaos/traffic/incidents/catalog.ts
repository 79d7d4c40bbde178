// All incidents, in the order in which a seed runs them.
import type { Incident } from './incident.ts';
import { INSTANCE_FAULTS } from './instance-faults.ts';
import { NODE_FAULTS } from './node-faults.ts';
import { RESTORES } from './restores.ts';
import { SERVICE_FAULTS } from './service-faults.ts';

const { 'replica-returns': replicaReturns, ...voterFaults } = NODE_FAULTS;

/** Those that run alone come last. */
const ALL = {
  ...voterFaults,
  ...SERVICE_FAULTS,
  ...RESTORES,
  'replica-returns': replicaReturns,
  ...INSTANCE_FAULTS,
};

export type IncidentName = keyof typeof ALL;
export const INCIDENTS: Readonly<Record<IncidentName, Incident>> = ALL;
export const INCIDENT_NAMES = Object.keys(ALL) as readonly IncidentName[];
