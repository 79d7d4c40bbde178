// Decodes a DiscoveryRequest with bounded work. Unknown fields, most of Envoy's `node`, are skipped.
import protobuf from 'protobufjs/minimal.js';
import { invalidArgument, RegistryError } from '../../shared/model/protocol/registry-error.ts';
import {
  bytesTag,
  endOfValue,
  FieldError,
  type Reader,
  readText,
} from '../../api/validation/wire-reader.ts';
import { MAX_NAMES, RESOURCE_TYPES, type ResourceType, TYPE_URLS } from './resource-types.ts';
import { CLUSTERS_KEY } from '../../shared/model/xds/envoy-defaults.ts';

export interface DiscoveryRequest {
  /** Undefined for a type that the node does not serve. */
  type: ResourceType | undefined;
  versionInfo: string;
  readonly names: string[];
  nonce: string;
  /** Set in a NACK. */
  error: string | undefined;
  nodeId: string;
  nodeCluster: string;
  /** `node.user_agent_name`, such as `gRPC Java`. */
  userAgent: string;
  /** `node.metadata["rollcall.token"]`, or ''. */
  token: string;
  /** `node.locality.zone`, or ''. */
  zone: string;
  /** From `node.metadata`: see CLUSTERS_KEY. */
  readonly clusters: string[];
}

/** Fits three labels and a port number. */
const MAX_NAME_LENGTH = 255;
/** Fields of one request, at the levels that are read. */
const MAX_FIELDS = 2 * MAX_NAMES;
/** Bounds the keys of feeds. */
const MAX_ZONE_LENGTH = 512;
const START_GROUP = 3;
const TOKEN_KEY = 'rollcall.token';

/** Reads the value of a length-delimited field, by field number. */
type FieldReaders = Readonly<Record<number, () => void>>;

class RequestReader {
  readonly #reader: Reader;
  #fields = 0;

  constructor(bytes: Buffer) {
    this.#reader = protobuf.Reader.create(bytes);
  }

  text(field: string): string {
    return readText(this.#reader, field);
  }

  /** For a field that is only displayed: invalid UTF-8 is replaced. */
  lenientText(): string {
    return Buffer.from(this.#reader.bytes()).toString();
  }

  nested(readers: FieldReaders): void {
    this.fields(endOfValue(this.#reader), readers);
  }

  fields(end: number, readers: FieldReaders): void {
    const reader = this.#reader;
    while (reader.pos < end) {
      if (++this.#fields > MAX_FIELDS) throw new FieldError('', 'has too many fields', MAX_FIELDS);
      const tag = reader.uint32();
      const read = tag === bytesTag(tag >>> 3) ? readers[tag >>> 3] : undefined;
      if (read !== undefined) read();
      else if ((tag & 7) === START_GROUP) throw new RangeError('groups are not supported');
      else reader.skipType(tag & 7);
    }
    if (reader.pos > end) throw new RangeError('a field extends past its message');
  }
}

/** Throws invalidArgument. */
export function decodeRequest(bytes: Buffer): DiscoveryRequest {
  try {
    return readRequest(new RequestReader(bytes), bytes.length);
  } catch (error) {
    if (error instanceof RegistryError) throw error;
    if (!(error instanceof FieldError)) {
      throw invalidArgument('request', 'is not a valid DiscoveryRequest');
    }
    throw invalidArgument(error.path[0] ?? 'request', error.message, error.limit);
  }
}

function readRequest(reader: RequestReader, length: number): DiscoveryRequest {
  const request: DiscoveryRequest = {
    type: undefined,
    versionInfo: '',
    names: [],
    nonce: '',
    error: undefined,
    nodeId: '',
    nodeCluster: '',
    userAgent: '',
    token: '',
    zone: '',
    clusters: [],
  };
  reader.fields(length, {
    1: () => (request.versionInfo = reader.text('version_info')),
    2: () => readNode(reader, request),
    3: () => addName(request.names, reader.text('resource_names')),
    4() {
      const url = reader.text('type_url');
      request.type = RESOURCE_TYPES.find((type) => TYPE_URLS[type] === url);
    },
    5: () => (request.nonce = reader.text('response_nonce')),
    6() {
      request.error = '';
      reader.nested({ 2: () => (request.error = reader.text('error_detail.message')) });
    },
  });
  return request;
}

function addName(names: string[], name: string): void {
  if (name.length > MAX_NAME_LENGTH) {
    throw invalidArgument('resource_names', 'has a name that is too long', MAX_NAME_LENGTH);
  }
  if (names.push(name) > MAX_NAMES) {
    throw invalidArgument('resource_names', 'has too many names', MAX_NAMES);
  }
}

/** `metadata` is a google.protobuf.Struct: a map whose values keep a string in field 3. */
function readNode(reader: RequestReader, request: DiscoveryRequest): void {
  const readEntry = (): void => {
    const entry = { key: '', value: '' };
    reader.nested({
      1: () => (entry.key = reader.text('node.metadata')),
      2: () => reader.nested({ 3: () => (entry.value = reader.text('node.metadata')) }),
    });
    if (entry.key === TOKEN_KEY) request.token = entry.value;
    if (entry.key !== CLUSTERS_KEY) return;
    for (const name of entry.value.split(',', MAX_NAMES + 1)) addName(request.clusters, name);
  };
  reader.nested({
    1: () => (request.nodeId = reader.text('node.id')),
    2: () => (request.nodeCluster = reader.lenientText()),
    3: () => reader.nested({ 1: readEntry }),
    4: () =>
      reader.nested({
        2: () => (request.zone = reader.text('node.locality.zone').slice(0, MAX_ZONE_LENGTH)),
      }),
    6: () => (request.userAgent = reader.text('node.user_agent_name')),
  });
}
