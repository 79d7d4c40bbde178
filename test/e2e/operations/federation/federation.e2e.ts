// npm run suite -- federation: two three-node clusters and their mirrors, on real processes.
import { scenario } from '../../../support/scenario.ts';
import { runExample } from './example.ts';
import { Federation } from './federation.ts';
import { cutLink, lostQuorum, revokedToken, surviveKills, surviveOutage } from './outages.ts';
import { drainWaitsForClient, drainWaitsForRequest, failOverAndBack } from './traffic.ts';

const inFederation = (name: string, run: (federation: Federation) => Promise<string>): void =>
  scenario(name, () => Federation.run(run));

inFederation('failover', failOverAndBack);
inFederation('drain, a client', drainWaitsForClient);
inFederation('drain, requests in flight', drainWaitsForRequest);
inFederation('outage: cut link', (one) => surviveOutage(one, cutLink));
inFederation('outage: no quorum', (one) => surviveOutage(one, lostQuorum));
inFederation('outage: revoked token', (one) => surviveOutage(one, revokedToken));
inFederation('outage: killed mirrors', surviveKills);
scenario('example', runExample);
