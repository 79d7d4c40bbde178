// The pinned compilers of the Go and Python clients, and their code generation.
import { copyFileSync, mkdirSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { condaInstall } from '../../../support/conda.ts';
import { tempDir } from '../../../support/disposable.ts';
import { repositoryRoot } from '../../../support/repository-root.ts';
import { build, cached } from '../install.ts';

export const CLIENTS = join(repositoryRoot(), 'clients');

/** Go, protoc and the oldest supported Python. A newer protoc would raise the minimum protobuf. */
export const toolchain = (): string =>
  condaInstall('go-nocgo=1.26.3', 'libprotobuf=3.21.12', 'python=3.10.22');

/** Runs a shell script with `programs` and the toolchain on the PATH. */
export const shell = (cwd: string, script: string, ...programs: readonly string[]): Promise<void> =>
  build(cwd, ['sh', '-ec', script], {
    PATH: [...programs, toolchain(), process.env['PATH']].join(delimiter),
    GOROOT: undefined,
    GOTOOLCHAIN: 'local',
    GOFLAGS: '-buildvcs=false',
  });

export const protocPlugins = (): Promise<string> =>
  cached('protoc-gen-go-1.36.11-grpc-1.6.2', (cwd) =>
    shell(
      cwd,
      `export GOBIN="$PWD"
      go install google.golang.org/protobuf/cmd/protoc-gen-go@v1.36.11
      go install google.golang.org/grpc/cmd/protoc-gen-go-grpc@v1.6.2`,
    ),
  );

/** Generates code from clients/wire.proto. Returns the paths of the files below `target`. */
export async function generate(target: string): Promise<readonly string[]> {
  using scratch = tempDir('wire');
  // Runtimes register a file by this path, and Python derives the module's name from it.
  await shell(
    scratch.path,
    `mkdir rollcall_client
    cp "${CLIENTS}/wire.proto" rollcall_client/_wire.proto
    protoc --go_out=paths=source_relative:. --python_out=. --pyi_out=. rollcall_client/_wire.proto`,
    await protocPlugins(),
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
