// Runs the Go client's own tests against a real node, at both ends of the supported versions.
import { cpSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { condaInstall } from '../../../support/conda.ts';
import { cliCommand } from '../../../support/deployment/deployment.ts';
import { codeBlock } from './code-block.ts';
import { Fixture, type Scenario, type Setup } from './fixture.ts';
import { CLIENTS, shell } from './toolchain.ts';

async function goTest(setup: Setup, module: string, ...programs: readonly string[]): Promise<void> {
  await using fixture = await Fixture.start(setup);
  await shell(
    module,
    `export ROLLCALL_ENDPOINTS=${fixture.first.clientAddress}
    export TEST_ROLLCALL_COMMAND='${JSON.stringify(cliCommand('').filter(Boolean))}'
    go test -vet=off -count=1 -timeout 5m .`,
    ...programs,
  );
}

export const ownTests: Scenario = (setup) => goTest(setup, join(CLIENTS, 'go'));

export const oldestGo: Scenario = (setup) =>
  goTest(setup, join(CLIENTS, 'go'), condaInstall('go-nocgo=1.23.12'));

export const newestGrpc: Scenario = async (setup) => {
  const module = join(setup.goModule, '../go-newest');
  cpSync(join(CLIENTS, 'go'), module, { recursive: true });
  await shell(module, 'go get google.golang.org/grpc@v1.85.0; go mod tidy');
  await goTest(setup, module);
};

export const guideTest: Scenario = ({ goModule }) => {
  const directory = join(goModule, 'shop');
  mkdirSync(directory);
  writeFileSync(join(directory, 'shop_test.go'), codeBlock('guides/go.md', 'rollcalltest.New'));
  return shell(directory, 'go test -vet=off');
};
