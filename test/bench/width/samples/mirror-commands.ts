// The samples of the mirrors. The other system is small, and the cluster is not.
import { installConsul, startConsul } from '../../../support/consul-agent.ts';
import { IMPORTED, serviceObject } from '../../../support/kubernetes-objects.ts';
import { ApiStandIn } from '../../../support/kubernetes-stand-in.ts';
import { command } from '../command.ts';
import { http } from '../request.ts';
import type { Action, Sample } from '../sample.ts';

const besideConsul = (action: Action): Action => ({
  label: action.label,
  async run(fixture) {
    await using consul = await startConsul({ binary: installConsul() });
    const body = JSON.stringify({ Name: 'legacy', Port: 80 });
    await fetch(`${consul.url}/v1/agent/service/register`, { method: 'PUT', body });
    fixture.variables.set('CONSUL', consul.url);
    return await action.run(fixture);
  },
});

const besideKubernetes = (action: Action): Action => ({
  label: action.label,
  async run(fixture) {
    using api = await ApiStandIn.start();
    api.put(serviceObject('zoo', IMPORTED));
    fixture.variables.set('KUBERNETES', api.url);
    return await action.run(fixture);
  },
});

const mirrorWest = command('mirror rollcall --name west --from $OTHER', {
  until: http('GET /v1/services/remote-west/instances', { has: 'remote-9' }),
});
const purgeWest = command('mirror purge west');
const SOURCE = '--from $ENDPOINT --from-tls-ca $CERTS/ca.crt --from-token-file token';

/** A mirror first reads the whole cluster, so that its records replace none of the cluster's own. */
const starts: readonly Sample[] = [
  { ...mirrorWest, after: [purgeWest] },
  command(`mirror rollcall --name east ${SOURCE} --endpoints $OTHER --dry-run`, {
    isAnonymous: true,
  }),
  besideConsul(command('mirror consul $CONSUL --dry-run')),
  besideKubernetes(command('mirror kubernetes --name pods --from $KUBERNETES --dry-run')),
].map((sample) => ({ ...sample, covers: 'registry' }));

export const mirrorCommands: readonly Sample[] = [
  command('mirrors'),
  command('mirror list'),
  { ...purgeWest, before: [mirrorWest] },
  ...starts,
];
