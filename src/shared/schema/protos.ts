// The public schema, from the descriptors that the build generates, and the folder of .proto files.
import protobuf from 'protobufjs';
import { defined } from '../lib/assert.ts';
import { findUp } from '../package/find-up.ts';
import { DESCRIPTOR } from './gen/commented-descriptor.ts';

/** A file unique to this package, so that an unrelated `proto` folder higher up is not picked. */
const MARKER_FILE = 'rollcall/v1/registry.proto';

/** Absolute path of the folder `proto`. Throws when the package was installed without it. */
export const protoDirectory = (): string =>
  defined(findUp('proto', MARKER_FILE), `proto/${MARKER_FILE} is missing from the package`);

let schema: protobuf.Namespace | undefined;

/** The resolved public schema, with field names and comments as in the files. Built once. */
export function publicSchema(): protobuf.Namespace {
  schema ??= protobuf.Root.fromJSON(JSON.parse(DESCRIPTOR) as protobuf.INamespace);
  return schema;
}
