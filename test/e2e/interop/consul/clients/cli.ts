// The `consul` command: services, catalog, watch and maint.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { CONSUL_VERSION, installConsul } from '../../../../support/consul-agent.ts';
import { SpawnedProgram } from '../../../../support/spawned-program.ts';
import type { Cluster } from '../cluster.ts';
import { eventually } from '../../eventually.ts';
import type { Scenario } from '../scenario.ts';

const DEFINITION = `service {
  name = "web"
  id = "web-2"
  port = 8002
  tags = ["v2"]
  check {
    ttl = "1h"
    status = "passing"
  }
}`;

async function run(cluster: Cluster, binary: string): Promise<string> {
  const [writer, reader] = cluster.addresses;
  const consul = async (args: string, expectedStatus = 0): Promise<string> => {
    const options = { env: { CONSUL_HTTP_ADDR: writer }, cwd: cluster.directory };
    using program = new SpawnedProgram([binary, ...args.split(' ')], options);
    assert.equal(await program.exited(), expectedStatus, `consul ${args}: ${program.output}`);
    return program.output;
  };
  let latest: readonly string[] | undefined;
  // The handler, cat, receives each result as one line of JSON.
  const watchArgs = 'watch -type=service -service=web -passingonly=true cat'.split(' ');
  using watch = new SpawnedProgram([binary, ...watchArgs], {
    env: { CONSUL_HTTP_ADDR: reader },
    onLine: (line) => {
      if (!line.startsWith('[')) return;
      latest = (JSON.parse(line) as { Service: { ID: string } }[]).map(({ Service }) => Service.ID);
    },
  });
  const watched = (...ids: string[]) => eventually('the watched list', () => latest, ids, watch);
  await watched();

  await consul('services register -name=web -id=web-1 -port=8001 -tag=v1 -meta=zone=a');
  await watched('web-1');
  writeFileSync(join(cluster.directory, 'web.hcl'), DEFINITION);
  await consul('services register web.hcl');
  await watched('web-1', 'web-2');

  assert.equal(await consul('catalog datacenters'), 'dc1\n');
  assert.match(await consul('catalog services -tags'), /^web +v1,v2$/m);
  assert.match(await consul('catalog nodes -service=web'), /^ip-127-0-0-1 .* 127\.0\.0\.1 +dc1/m);
  assert.match(await consul('catalog nodes -detailed'), /^ip-127-0-0-1 /m);
  assert.equal(await consul('catalog services -node=ip-127-0-0-1'), 'web\n');

  await cluster.put('agent/check/fail/service:web-2');
  await watched('web-1');
  assert.match(await consul('watch -type=checks -state=critical'), /"CheckID": "service:web-2"/);
  await cluster.put('agent/check/pass/service:web-2');

  await consul('maint -enable -service=web-1 -reason=upgrade');
  await watched('web-2');
  assert.match(await consul('maint -enable -reason=reboot', 1), /409/);
  await cluster.rollcall('protect web --off');
  await consul('maint -enable -reason=reboot');
  await watched();
  const listed = await consul('maint');
  assert.match(listed, /Service:\s+ID: +web-1\s+Reason: upgrade/);
  assert.match(listed, /Node:\s+Name: +ip-127-0-0-1\s+Reason: reboot/);
  await consul('maint -disable');
  await consul('maint -disable -service=web-1');
  await watched('web-1', 'web-2');
  await cluster.rollcall('undefine web');

  assert.match(await consul('maint -enable -service=unknown', 1), /404 \(Unknown service ID/);
  assert.match(await consul('catalog services -datacenter=other', 1), /No path to datacenter/);
  assert.match(await consul('kv put key value', 1), /501/);

  await consul('services deregister -id=web-1');
  await consul('services deregister web.hcl');
  await watched();
  return `consul ${CONSUL_VERSION}: services, catalog, watch, maint, errors`;
}

export const consulCli: Scenario = {
  name: 'cli',
  leavesClusterEmpty: true,
  async prepare() {
    const binary = installConsul();
    return (cluster) => run(cluster, binary);
  },
};
