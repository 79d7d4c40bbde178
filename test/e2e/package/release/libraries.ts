// Users of the Python, Go and Java clients. Each installs its client with the published instructions,
// and then calls a server that it has registered.
import { expect } from 'vitest';
import { freePorts } from '../../../support/free-ports.ts';
import { codeBlock } from '../../interop/clients/code-block.ts';
import { JAVA } from '../../interop/clients/java.ts';
import type { Terminal } from './terminal.ts';

const PYTHON_PROGRAM = `
from rollcall_client import Client
with Client() as client, client.register("wheel", 8080), client.watch("wheel").pick() as found:
    print("found", found.port)
`;

/** Runs the two programs of a client's guide. */
async function callPayment(user: Terminal, payment: string, shop: string): Promise<void> {
  using server = user.start(`exec ${payment}`);
  await expect.poll(() => user.run(shop), { timeout: 180_000, interval: 2000 }).toContain('paid');
  server.kill('SIGTERM');
  await server.exited();
}

export async function usePython(user: Terminal, install: string): Promise<string> {
  user.write('main.py', PYTHON_PROGRAM);
  await user.run('python3 -m venv venv');
  for (const kind of ['--only-binary', '--no-binary']) {
    const output = await user.run(`. venv/bin/activate
      ${install.trim()} --no-cache-dir ${kind} rollcall-client
      python main.py
      pip show --verbose rollcall-client
      pip uninstall --yes rollcall-client`);
    expect(output).toContain('found 8080');
    expect(output).toContain('Source, http');
    expect(output).not.toContain('Do Not Upload');
  }
  return 'the wheel and the source archive';
}

export const goEnvironment = (): NodeJS.ProcessEnv => ({
  GOPROXY: undefined,
});

/** The caller is in a team's shared module, so the application gets the client only indirectly. */
export async function useGo(user: Terminal, install: string, versions: string): Promise<string> {
  const [port] = await freePorts(1);
  user.write(
    'shared/payment/main.go',
    codeBlock('guides/go.md', '"paid"').replaceAll('8080', String(port)),
  );
  const shop = codeBlock('guides/go.md', 'http://payment/');
  user.write(
    'shared/shop.go',
    shop.replace('package main', 'package shared').replace('func main', 'func Call'),
  );
  user.write(
    'shop/main.go',
    'package main\nimport "team.test/shared"\nfunc main() { shared.Call() }\n',
  );
  const output =
    await user.run(`export GOENV=$PWD/env GOPATH=$PWD/path GOFLAGS='-trimpath -modcacherw'
    cd shared; go mod init team.test/shared
    ${install}
    go mod tidy; go build -o ../payment ./payment
    cd ../shop; go mod init team.test/shop; go mod edit -replace team.test/shared=../shared
    go mod tidy; go build; go mod verify
    go list -m -versions rollcall.local/rollcall`);
  expect(output).toContain(`\nrollcall.local/rollcall ${versions}\n`);
  await callPayment(user, './payment', 'shop/shop');
  return 'a shared module, and an application that imports it';
}

export async function useMaven(
  user: Terminal,
  elements: string,
  { hasSources } = { hasSources: true },
): Promise<string> {
  const pom = `<project><modelVersion>4.0.0</modelVersion><groupId>test.team</groupId>
    <artifactId>shop</artifactId><version>1</version>${elements}</project>`;
  user.write('pom.xml', pom);
  user.write('spring.xml', pom.replace('rollcall-client', 'rollcall-spring-boot-starter'));
  for (const name of ['Payment', 'Shop'])
    user.write(`${name}.java`, codeBlock('guides/java.md', `class ${name}`));
  const copy = `mvn -B -q --strict-checksums -Dmaven.repo.local=repository org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies`;
  const starter = `${copy} -f spring.xml -DincludeGroupIds=test.company -DoutputDirectory=more`;
  const classifiers = hasSources ? ['sources', 'javadoc'] : [''];
  const listed = await user.run(`${copy} -DoutputDirectory=lib
    ${classifiers.map((name) => `${starter} -Dclassifier=${name}`).join('\n')}
    for file in lib/* more/*; do jar -tf $file; done
    javac -cp 'lib/*' *.java`);
  const entries = hasSources
    ? [/\/Rollcall\.java/, /\/Rollcall\.html/, /spring\/\w+\.java/, /spring\/\w+\.html/]
    : [/spring\/\w+\.class/];
  for (const entry of [...entries, /LICENSE\.protobuf/])
    expect(entry.test(listed), `a jar has ${entry}`).toBe(true);
  expect(await user.run('ls lib')).toMatch(/^rollcall-client-[\d.]+jar\n$/);
  const java = `${JAVA.join(' ')} -cp '.:lib/*'`;
  await callPayment(user, `${java} Payment`, `${java} Shop`);
  return `one dependency${hasSources ? ', with sources and Javadoc' : ''}`;
}
