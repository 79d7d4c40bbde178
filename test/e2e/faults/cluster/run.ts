// npm run suite -- cluster [--quick]: injects every fault that the host supports, one at a time.
import { runSuite } from '../../../support/harness/command.ts';

await runSuite({
  command: 'npm run suite -- cluster',
  about:
    'injects one fault at a time into a cluster of real processes under load, and checks the history against every guarantee',
  schedule: 'inTurn',
  quick: {
    kinds: [
      'killLeader',
      'pauseLeader',
      'isolateLeader',
      'powerCut',
      'rollingRestart',
      'leaveBehind',
      'killMajority',
      'cutConnections',
      'killInstance',
    ],
    minutes: 1,
  },
});
