// Runs the host's Go and Python, and generates the code of their clients.
import { copyFileSync, mkdirSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { condaInstall } from '../../../support/conda.ts';
import { tempDir } from '../../../support/disposable.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { build, cached } from '../install.ts';

export const CLIENTS = join(repositoryRoot(), 'clients');

const protoc = (): string => condaInstall('libprotobuf=7.35.1');

/** Runs a shell script with the directories `programs` first on the PATH. */
export const shell = (cwd: string, script: string, ...programs: readonly string[]): Promise<void> =>
  build(cwd, ['sh', '-ec', script], {
    PATH: [...programs, process.env['PATH']].join(delimiter),
    GOTOOLCHAIN: 'local',
    GOFLAGS: '-buildvcs=false',
  });

/** Resolves with the directories of protoc and of its Go plugins. */
export async function installProtoc(): Promise<readonly string[]> {
  const plugins = await cached('protoc-gen-go-1.36.12-grpc-1.6.2', (cwd) =>
    shell(
      cwd,
      `export GOBIN="$PWD"
      go install google.golang.org/protobuf/cmd/protoc-gen-go@v1.36.12
      go install google.golang.org/grpc/cmd/protoc-gen-go-grpc@v1.6.2`,
    ),
  );
  return [protoc(), plugins];
}

/** Generates code from clients/wire.proto. Returns the paths of the files below `target`. */
export async function generate(target: string): Promise<readonly string[]> {
  using scratch = tempDir('wire');
  // Runtimes register a file by this path, and Python derives the module's name from it.
  await shell(
    scratch.path,
    `mkdir rollcall_client
    cp "${CLIENTS}/wire.proto" rollcall_client/_wire.proto
    protoc --go_out=paths=source_relative:. --python_out=. --pyi_out=. rollcall_client/_wire.proto`,
    ...(await installProtoc()),
  );
  const files = {
    '_wire.pb.go': 'go/internal/wire/wire.pb.go',
    '_wire_pb2.py': 'python/src/rollcall_client/_wire_pb2.py',
    '_wire_pb2.pyi': 'python/src/rollcall_client/_wire_pb2.pyi',
  };
  for (const [name, path] of Object.entries(files)) {
    mkdirSync(dirname(join(target, path)), { recursive: true });
    copyFileSync(join(scratch.path, 'rollcall_client', name), join(target, path));
  }
  return Object.values(files);
}
