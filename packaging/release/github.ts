// Attaches the files to the tag's release on GitHub, with gh and its credentials.
import { readdirSync } from 'node:fs';
import { messageOf } from '../../src/shared/lib/errors.ts';
import { downloadUrl } from './addresses.ts';
import { alreadyPublished } from './file-server.ts';
import type { Release } from './part.ts';
import { read, run } from './tools.ts';

interface GitHubRelease {
  readonly isDraft: boolean;
  readonly assets: readonly { readonly name: string; readonly state: string }[];
}

function gh({ output, addresses }: Release, ...args: readonly string[]): string {
  const { host, pathname } = new URL(addresses.repository ?? '');
  // Otherwise gh would use the checkout's remote, and its own default host.
  return run(output, ['gh', ...args], { env: { GH_HOST: host, GH_REPO: host + pathname } });
}

/** Returns undefined if gh fails with the text `absent`. */
function lookUp(release: Release, absent: string, ...args: readonly string[]): string | undefined {
  try {
    return gh(release, ...args);
  } catch (error) {
    if (messageOf(error).includes(absent)) return undefined;
    throw error;
  }
}

function findOrCreate(release: Release, tag: string): GitHubRelease {
  const { addresses, commit, version } = release;
  // GitHub would create a missing tag on its default branch.
  const path = `repos/{owner}/{repo}/commits/tags/${tag}`;
  if (lookUp(release, 'No commit found', 'api', path, '--jq=.sha') !== commit)
    throw new Error(
      `${addresses.repository} has no tag ${tag} at ${commit}: run \`npm version\` and \`git push --follow-tags\``,
    );
  const found = lookUp(
    release,
    'release not found',
    'release',
    'view',
    tag,
    '--json=isDraft,assets',
  );
  if (found !== undefined) return JSON.parse(found) as GitHubRelease;
  const flags = [`--title=Rollcall ${version}`, `--prerelease=${version.includes('-')}`];
  gh(release, 'release', 'create', tag, '--draft', '--notes-file=INSTALL.md', ...flags);
  return { isDraft: true, assets: [] };
}

/**
 * Uploads the files that the release lacks. A new release is a draft, because an immutable release
 * accepts no files once it is published. Returns the function that publishes it.
 */
export function attachRelease(release: Release): () => void {
  const { addresses, output, version } = release;
  const [tag, sums] = [`v${version}`, 'SHA256SUMS'];
  const { isDraft, assets } = findOrCreate(release, tag);
  const has = (name: string): boolean =>
    assets.some((asset) => asset.name === name && asset.state === 'uploaded');
  if (has(sums)) {
    const published = gh(release, 'release', 'download', tag, `--pattern=${sums}`, '--output=-');
    if (published !== read(output, sums).trim())
      throw alreadyPublished(`${downloadUrl(addresses, version)}/${sums}`);
  }
  // SHA256SUMS is first, so two builds are never mixed. --clobber replaces an interrupted upload.
  for (const names of [[sums], readdirSync(output).filter((name) => name !== sums)]) {
    const missing = names.filter((name) => !has(name));
    if (missing.length > 0) gh(release, 'release', 'upload', tag, '--clobber', ...missing);
  }
  return () => {
    if (isDraft) gh(release, 'release', 'edit', tag, '--draft=false');
  };
}
