// All samples. A test checks them against the tables of commands and routes.
import type { Sample } from '../sample.ts';
import { clusterCommands } from './cluster-commands.ts';
import { consulRequests } from './consul.ts';
import { dnsQueries } from './dns.ts';
import { httpRequests } from './http.ts';
import { libraryUses } from './libraries.ts';
import { mirrorCommands } from './mirror-commands.ts';
import { serviceCommands } from './service-commands.ts';
import { xdsStreams } from './xds.ts';

/** DNS follows all drains, which would wait for its responses to expire. */
export const samples: readonly Sample[] = [
  ...serviceCommands,
  ...mirrorCommands,
  ...httpRequests,
  ...consulRequests,
  ...libraryUses,
  ...xdsStreams,
  ...dnsQueries,
  ...clusterCommands,
];
