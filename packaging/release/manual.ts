// Puts a release's addresses and version into the pages that say how to install it.
import { cpSync, writeFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import {
  type Addresses,
  downloadUrl,
  FIELD_NAMES,
  FIELDS,
  type Field,
  GITHUB,
  isLoopback,
} from './addresses.ts';
import { mavenVersion, withGroup } from './maven.ts';
import type { Build, ReleaseRecord } from './part.ts';
import { edit, read } from './tools.ts';

const INSTALL = 'docs/install.md';
const PYTHON_README = 'clients/python/README.md';
const PAGES = [INSTALL, 'docs/guides/java.md', 'docs/guides/spring.md'];
/** A paragraph that explains the example addresses. */
const PLACEHOLDER_NOTE = /^<!-- placeholders -->\n(?:.+\n)+\n/gm;
/** Steps with a field's server, followed by steps that need only the release's files. */
const ALTERNATIVES = /^<!-- with (\w+) -->\n([^]*?)^<!-- without -->\n([^]*?)^<!-- end -->\n/gm;

/** Keeps both alternatives if the release offers neither. */
const withAlternatives = (page: string, addresses: Addresses): string =>
  page.replaceAll(ALTERNATIVES, (both, field: Field, server: string, files: string) => {
    if (addresses[field] && addresses[field] !== GITHUB) return server.replace(/\n+$/, '\n');
    return addresses.files ? files : both;
  });

/** Installs the scoped packages under aliases, so that imports stay as the manual has them. */
function withScope(page: string, { npm_scope: scope }: Addresses): string {
  if (!scope) return page;
  return page
    .replaceAll('--location=project registry ', `--location=project @${scope}:registry `)
    .replaceAll(/(?<= )(rollcall(?:-client)?)@(?=VERSION)/g, `$1@npm:@${scope}/$1@`);
}

const hasExample = (text: string): boolean =>
  FIELD_NAMES.some((field) => text.includes(FIELDS[field].example));

export function withAddresses(
  page: string,
  { addresses, version }: Pick<ReleaseRecord, 'addresses' | 'version'>,
): string {
  let text = withScope(withGroup(withAlternatives(page, addresses), addresses), addresses)
    .replaceAll(`${FIELDS.files.example}/VERSION`, (url) => downloadUrl(addresses, version) ?? url)
    .replaceAll(/(?<=<version>)VERSION|VERSION(?=\.(?:pom|jar))/g, mavenVersion(version))
    .replaceAll('rollcall_client-VERSION', `rollcall_client-${version.replace('-dev', '.dev0')}`)
    .replaceAll(/(?<![A-Z_`])VERSION\b/g, version);
  if (isLoopback(addresses.charts ?? '')) text = text.replace(/^helm .*oci:.*/m, '$& --plain-http');
  for (const field of FIELD_NAMES)
    text = text.replaceAll(FIELDS[field].example, (example) => addresses[field] ?? example);
  return hasExample(text) ? text : text.replaceAll(PLACEHOLDER_NOTE, '');
}

/** Puts a warning below the title, because the page has commands for every part. */
export function withMissingParts(page: string, missing: readonly string[]): string {
  if (missing.length === 0) return page;
  const warning = `**This release lacks the parts ${missing.join(', ')}.** Commands that need them fail.`;
  return page.replace('\n\n', `\n\n${warning}\n\n`);
}

/** For a page that is read outside the repository. */
function withAbsoluteLinks(
  { source, commit, addresses: { repository } }: Build,
  path: string,
): string {
  return read(source, path).replaceAll(
    /!?\[([^\]]+)\]\((?!#|https?:)([^)]+)\)/g,
    (whole, title: string, link: string) => {
      if (whole.startsWith('!')) return '';
      const target = posix.join(posix.dirname(path), link);
      if (path === 'README.md' && target.startsWith(INSTALL))
        return `[${title}](${target.replace(INSTALL, 'INSTALL.md')})`;
      return repository ? `[${title}](${repository}/blob/${commit}/${target})` : title;
    },
  );
}

export function prepareManual(build: Build, missing: readonly string[]): void {
  const { source, output } = build;
  for (const page of PAGES) edit(join(source, page), (text) => withAddresses(text, build));
  writeFileSync(join(source, PYTHON_README), withAbsoluteLinks(build, PYTHON_README));
  writeFileSync(join(output, 'README.md'), withAbsoluteLinks(build, 'README.md'));
  // Not in the clone: the arm64 files of a complete release come from a limited build.
  const install = withMissingParts(withAbsoluteLinks(build, INSTALL), missing);
  writeFileSync(join(output, 'INSTALL.md'), install);
  cpSync(join(source, 'LICENSE'), join(output, 'LICENSE'));
}
