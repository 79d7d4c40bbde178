// Canonical encoding of the checks in rollcall.v1.Instance: equal checks give equal bytes.
import type protobuf from 'protobufjs/minimal.js';
import type { ByteWriter } from './byte-writer.ts';
import {
  LENGTH_DELIMITED,
  readFields,
  readMapEntry,
  tag,
  writeMap,
  writeNumber,
  writeText,
  writeTextValue,
} from './protobuf-fields.ts';
import type {
  CheckStatus,
  GrpcTarget,
  HealthCheck,
  HttpTarget,
  ReportedTarget,
  TcpTarget,
  TlsSettings,
} from '../types.ts';

type Reader = protobuf.Reader;

/** Field numbers of the oneof in rollcall.v1.HealthCheck. */
const TARGET = { http: 2, tcp: 3, grpc: 4, reported: 9 } as const;

/** Indexed by the values of rollcall.v1.CheckStatus. */
export const CHECK_STATUS_BY_NUMBER: readonly (CheckStatus | undefined)[] = [
  undefined,
  'healthy',
  'warning',
  'unhealthy',
];

const NO_TLS: TlsSettings = { tls: false, tlsVerify: false, tlsCa: '', tlsServerName: '' };

/** Targets in which every field has its protobuf default. */
export const EMPTY_HTTP_TARGET: HttpTarget = {
  kind: 'http',
  path: '',
  port: 0,
  method: '',
  headers: new Map(),
  host: '',
  expectedStatuses: '',
  bodyContains: '',
  body: '',
  maxRedirects: 0,
  warningStatuses: '',
  ...NO_TLS,
};
export const EMPTY_GRPC_TARGET: GrpcTarget = { kind: 'grpc', port: 0, service: '', ...NO_TLS };

/** Writes the fields of a rollcall.v1.HealthCheck. */
export function writeCheck(writer: ByteWriter, check: HealthCheck): void {
  writeText(writer, 1, check.name);
  const { target } = check;
  const content = writer.uint32(tag(TARGET[target.kind], LENGTH_DELIMITED)).fork();
  if (target.kind === 'http') writeHttp(content, target);
  else writeNumber(content, 1, target.kind === 'reported' ? target.ttlMs : target.port);
  if (target.kind === 'grpc') {
    writeText(content, 2, target.service);
    writeNumber(content, 3, Number(target.tls));
    writeNumber(content, 4, Number(target.tlsVerify));
    writeText(content, 5, target.tlsCa);
    writeText(content, 6, target.tlsServerName);
  }
  content.ldelim();
  writeNumber(writer, 5, check.intervalMs);
  writeNumber(writer, 6, check.timeoutMs);
  writeNumber(writer, 7, check.failuresToUnhealthy);
  writeNumber(writer, 8, check.successesToHealthy);
  writeNumber(writer, 10, CHECK_STATUS_BY_NUMBER.indexOf(check.initialStatus));
  writeText(writer, 11, check.address ?? '');
  writeNumber(writer, 12, check.deregisterAfterMs ?? 0);
}

function writeHttp(writer: ByteWriter, target: HttpTarget): void {
  writeText(writer, 1, target.path);
  writeNumber(writer, 2, target.port);
  writeText(writer, 3, target.method);
  writeMap(writer, 4, target.headers, writeTextValue);
  writeNumber(writer, 5, Number(target.tls));
  writeText(writer, 6, target.host);
  writeText(writer, 7, target.expectedStatuses);
  writeText(writer, 8, target.bodyContains);
  writeNumber(writer, 9, Number(target.tlsVerify));
  writeText(writer, 10, target.tlsCa);
  writeText(writer, 11, target.tlsServerName);
  writeText(writer, 12, target.body);
  writeNumber(writer, 13, target.maxRedirects);
  writeText(writer, 14, target.warningStatuses);
}

/**
 * Reads a length-delimited HealthCheck written by writeCheck. Throws RangeError or Error on invalid
 * protobuf.
 */
export function readCheck(reader: Reader): HealthCheck {
  const check: { -readonly [K in keyof HealthCheck]: HealthCheck[K] } = {
    name: '',
    target: { kind: 'tcp', port: 0 },
    intervalMs: 0,
    timeoutMs: 0,
    failuresToUnhealthy: 0,
    successesToHealthy: 0,
  };
  readFields(reader, (field) => {
    if (field === 1) check.name = reader.string();
    else if (field === TARGET.http) check.target = readHttp(reader);
    else if (field === TARGET.tcp) check.target = readTcp(reader);
    else if (field === TARGET.grpc) check.target = readGrpc(reader);
    else if (field === TARGET.reported) check.target = readReported(reader);
    else if (field === 5) check.intervalMs = reader.uint32();
    else if (field === 6) check.timeoutMs = reader.uint32();
    else if (field === 7) check.failuresToUnhealthy = reader.uint32();
    else if (field === 8) check.successesToHealthy = reader.uint32();
    else if (field === 10)
      check.initialStatus = CHECK_STATUS_BY_NUMBER[reader.uint32()] ?? 'unhealthy';
    else if (field === 11) check.address = reader.string();
    else if (field === 12) check.deregisterAfterMs = reader.uint32();
    else return false;
    return true;
  });
  return check;
}

function readHttp(reader: Reader): HttpTarget {
  const headers = new Map<string, string>();
  const target = { ...EMPTY_HTTP_TARGET, headers };
  readFields(reader, (field) => {
    if (field === 1) target.path = reader.string();
    else if (field === 2) target.port = reader.uint32();
    else if (field === 3) target.method = reader.string();
    else if (field === 4) readMapEntry(headers, reader, '', () => reader.string());
    else if (field === 5) target.tls = reader.bool();
    else if (field === 6) target.host = reader.string();
    else if (field === 7) target.expectedStatuses = reader.string();
    else if (field === 8) target.bodyContains = reader.string();
    else if (field === 9) target.tlsVerify = reader.bool();
    else if (field === 10) target.tlsCa = reader.string();
    else if (field === 11) target.tlsServerName = reader.string();
    else if (field === 12) target.body = reader.string();
    else if (field === 13) target.maxRedirects = reader.uint32();
    else if (field === 14) target.warningStatuses = reader.string();
    else return false;
    return true;
  });
  return target;
}

function readTcp(reader: Reader): TcpTarget {
  const target = { kind: 'tcp' as const, port: 0 };
  readFields(reader, (field) => {
    if (field !== 1) return false;
    target.port = reader.uint32();
    return true;
  });
  return target;
}

function readReported(reader: Reader): ReportedTarget {
  const target = { kind: 'reported' as const, ttlMs: 0 };
  readFields(reader, (field) => {
    if (field !== 1) return false;
    target.ttlMs = reader.uint32();
    return true;
  });
  return target;
}

function readGrpc(reader: Reader): GrpcTarget {
  const target = { ...EMPTY_GRPC_TARGET };
  readFields(reader, (field) => {
    if (field === 1) target.port = reader.uint32();
    else if (field === 2) target.service = reader.string();
    else if (field === 3) target.tls = reader.bool();
    else if (field === 4) target.tlsVerify = reader.bool();
    else if (field === 5) target.tlsCa = reader.string();
    else if (field === 6) target.tlsServerName = reader.string();
    else return false;
    return true;
  });
  return target;
}
