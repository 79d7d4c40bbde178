// Finds and loads the .proto files at the root of the package. The SDK's build replaces this module
// with embedded definitions (packaging/sdk-bundle.ts).
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import type { PackageDefinition } from '@grpc/proto-loader';
import protobuf from 'protobufjs';
import { defined } from '../lib/assert.ts';
import { findUp } from '../lib/find-up.ts';
import { PROTO_OPTIONS, PUBLIC_FILES } from './proto-options.ts';

/** A file unique to this package, so that an unrelated `proto` folder higher up is not picked. */
const MARKER_FILE = 'rollcall/v1/registry.proto';

/** Absolute path of the folder `proto`. Throws when the package was installed without it. */
export const protoDirectory = (): string =>
  defined(findUp('proto', MARKER_FILE), `proto/${MARKER_FILE} is missing from the package`);

/** Only clients need this library, so a node does not load it. */
const protoLoader = (): typeof import('@grpc/proto-loader') =>
  createRequire(import.meta.url)('@grpc/proto-loader');

let publicPackage: PackageDefinition | undefined;

/** rollcall.v1 and grpc.health.v1; loaded once per process, synchronously, at the first call. */
export function publicProtos(): PackageDefinition {
  publicPackage ??= protoLoader().loadSync([...PUBLIC_FILES], {
    ...PROTO_OPTIONS,
    includeDirs: [protoDirectory()],
  });
  return publicPackage;
}

/** Parses the public files into a new protobufjs schema. Type references are not resolved yet. */
export function parseProtos(options: protobuf.IParseOptions): protobuf.Root {
  const root = new protobuf.Root();
  for (const file of PUBLIC_FILES) {
    protobuf.parse(readFileSync(join(protoDirectory(), file), 'utf8'), root, options);
  }
  return root;
}

let schema: protobuf.Namespace | undefined;

/** The resolved public schema, with field names and comments as in the files. Parsed once. */
export function publicSchema(): protobuf.Namespace {
  schema ??= parseProtos({ keepCase: true, alternateCommentMode: true }).resolveAll();
  return schema;
}
