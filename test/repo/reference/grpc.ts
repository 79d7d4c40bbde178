// Generates the gRPC reference from the public .proto files and their comments.
import { readFileSync } from 'node:fs';
import { basename, join, posix } from 'node:path';
import protobuf from 'protobufjs';
import { defined } from '../../../src/shared/lib/assert.ts';
import { PUBLIC_FILES } from '../../../src/shared/schema/proto-options.ts';
import { protoDirectory } from '../../../src/shared/schema/protos.ts';
import { code, escape, table } from './markdown.ts';

type Definition = protobuf.Service | protobuf.Type | protobuf.Enum;

/** The name without the package, such as `Instance.Lifecycle` or `Registry.Register`. */
const nameOf = ({ name, parent }: protobuf.ReflectionObject): string =>
  parent instanceof protobuf.Type || parent instanceof protobuf.Service
    ? `${nameOf(parent)}.${name}`
    : name;

/** The prefix separates the anchors of the method Health.Check and the message HealthCheck. */
const headingOf = (target: protobuf.ReflectionObject): string =>
  `${target instanceof protobuf.Method ? 'rpc ' : ''}${nameOf(target)}`;

const anchorOf = (target: protobuf.ReflectionObject): string =>
  headingOf(target).toLowerCase().replaceAll('.', '').replace(' ', '-');

const link = (target: protobuf.ReflectionObject, text = nameOf(target)): string =>
  `[${text}](#${anchorOf(target)})`;

/** Turns the paths of the manual's pages into links. */
const withLinks = (comment: string | null | undefined): string =>
  (comment ?? '').replaceAll(
    /docs\/[\w/-]+\.md/g,
    (path) => `[${basename(path)}](${posix.relative('docs/reference', path)})`,
  );

const prose = (comment: string | null): string => escape(withLinks(comment));

const cell = (comment: string | null | undefined): string =>
  withLinks(comment).replaceAll(/\s*\n\s*/g, ' ');

const payload = (type: protobuf.Type | null, isStream: boolean | undefined): string =>
  `${isStream === true ? 'a stream of ' : ''}${link(defined(type ?? undefined, 'a resolved type'))}`;

const methodSection = (method: protobuf.Method): readonly string[] => [
  `#### ${headingOf(method)}`,
  `Takes ${payload(method.resolvedRequestType, method.requestStream)}, and returns ` +
    `${payload(method.resolvedResponseType, method.responseStream)}.`,
  prose(method.comment),
];

function typeOf(field: protobuf.Field): string {
  const type = field.resolvedType === null ? field.type : link(field.resolvedType);
  if (field instanceof protobuf.MapField) return `map of ${field.keyType} to ${type}`;
  if (field.repeated) return `repeated ${type}`;
  if (field.partOf === null) return type;
  return field.partOf.isProto3Optional
    ? `optional ${type}`
    : `${type}, in oneof ${code(field.partOf.name)}`;
}

function messageBody({ fieldsArray, oneofsArray }: protobuf.Type): readonly string[] {
  if (fieldsArray.length === 0) return ['This message has no fields.'];
  const rows = fieldsArray.map((field) => [
    code(field.name),
    String(field.id),
    typeOf(field),
    cell(field.comment),
  ]);
  return [
    table(['field', 'number', 'type', 'description'], rows),
    ...oneofsArray
      .filter(({ comment, isProto3Optional }) => comment && !isProto3Optional)
      .map(({ name, comment }) => `Oneof ${code(name)}: ${prose(comment)}`),
  ];
}

function bodyOf(definition: Definition): readonly string[] {
  if (definition instanceof protobuf.Service) return definition.methodsArray.flatMap(methodSection);
  if (definition instanceof protobuf.Type) return messageBody(definition);
  const rows = Object.entries(definition.values).map(([name, number]) => [
    code(name),
    String(number),
    cell(definition.comments[name]),
  ]);
  return [table(['enum value', 'number', 'description'], rows)];
}

/** Each definition is followed by those nested in it. */
const definitionsIn = ({ nestedArray }: protobuf.NamespaceBase): readonly Definition[] =>
  nestedArray.flatMap((one) => [
    ...(one instanceof protobuf.Service ||
    one instanceof protobuf.Type ||
    one instanceof protobuf.Enum
      ? [one]
      : []),
    ...(one instanceof protobuf.Namespace ? definitionsIn(one) : []),
  ]);

function fileSection(file: string, definitions: readonly Definition[]): readonly string[] {
  const path = join(protoDirectory(), file);
  // protobufjs drops the comment of a package statement.
  const [, comment = '', name = ''] =
    /((?:^\/\/.*\n)*)^package (.*);/m.exec(readFileSync(path, 'utf8')) ?? [];
  return [
    `## ${basename(file)}`,
    `Package ${code(name)}, in [proto/${file}](../../proto/${file}).`,
    prose(comment.replaceAll(/^\/\/ ?/gm, '').trim()),
    ...definitions
      .filter(({ filename }) => filename === path)
      .flatMap((one) => [`### ${nameOf(one)}`, prose(one.comment), ...bodyOf(one)]),
  ];
}

export function grpcReference(): string {
  const root = new protobuf.Root();
  root.resolvePath = (_origin, file) => join(protoDirectory(), file);
  root.loadSync([...PUBLIC_FILES], { keepCase: true, alternateCommentMode: true }).resolveAll();
  const definitions = definitionsIn(root);
  const services = definitions.filter((one) => one instanceof protobuf.Service);
  const targets = [...definitions, ...services.flatMap(({ methodsArray }) => methodsArray)];
  const anchors = targets.map(anchorOf);
  const shared = anchors.filter((anchor, at) => anchors.indexOf(anchor) !== at);
  if (shared.length > 0) throw new Error(`headings share an anchor: ${shared.join(', ')}`);
  const index = services.map((service) => [
    link(service, service.fullName.slice(1)),
    service.methodsArray.map((method) => link(method, method.name)).join(', '),
  ]);
  return [
    table(['service', 'methods'], index),
    ...PUBLIC_FILES.flatMap((file) => fileSection(file, definitions)),
  ]
    .filter((text) => text !== '')
    .join('\n\n');
}
