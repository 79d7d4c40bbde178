// Runs the Go client's own tests against a real node, and the test in its guide.
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { cliCommand } from '../../../support/deployment/deployment.ts';
import { codeBlock } from './code-block.ts';
import { Fixture, type Scenario } from './fixture.ts';
import { CLIENTS, shell } from './toolchain.ts';

export const ownTests: Scenario = async (setup) => {
  await using fixture = await Fixture.start(setup);
  await shell(
    join(CLIENTS, 'go'),
    `export ROLLCALL_ENDPOINTS=${fixture.first.clientAddress}
    export TEST_ROLLCALL_COMMAND='${JSON.stringify(cliCommand('').filter(Boolean))}'
    go test -vet=off -count=1 -timeout 5m .`,
  );
};

export const guideTest: Scenario = ({ goModule }) => {
  const directory = join(goModule, 'shop');
  mkdirSync(directory);
  writeFileSync(join(directory, 'shop_test.go'), codeBlock('guides/go.md', 'rollcalltest.New'));
  return shell(directory, 'go test -vet=off');
};
