// Detects the host's capabilities by testing each one, and records why any is unavailable.
import type { Capability } from './testbed.ts';
import type { Claim } from './claim.ts';
import { whyNoProgram } from './command.ts';
import { prepareControl } from './control-page.ts';
import { preparePowerCut } from './node-disk.ts';
import { onlyInContainers } from './unsupported.ts';
import { PeerNetwork } from './peer-network.ts';
import { disksOf } from './sweep.ts';
import { hasProc } from '../../process-state.ts';

export interface Toolbox {
  readonly missing: ReadonlyMap<Capability, string>;
  readonly peers: PeerNetwork | undefined;
  /** The program that cuts the power of a volume. */
  readonly powerCut: string | undefined;
  /** The library that is preloaded into servers. */
  readonly library: string | undefined;
  /** A command prefix that makes a server die with the harness, even if the harness is killed. */
  readonly dieWithParent: readonly string[];
}

export async function prepareTools(claim: Claim, partitionsOnly = false): Promise<Toolbox> {
  const missing = new Map<Capability, string>([
    ['cable', onlyInContainers],
    ['release', onlyInContainers],
  ]);
  const prepare = async <T>(capabilities: readonly Capability[], attempt: () => Promise<T>) => {
    try {
      // The cleanup finds devices and mounts through /proc.
      if (!hasProc) throw new Error('it needs Linux with /proc');
      return await attempt();
    } catch (error) {
      const reason = error instanceof Error ? error.message : 'it failed without a reason';
      for (const capability of capabilities) missing.set(capability, reason);
      return undefined;
    }
  };
  const prepareExtra = <T>(capabilities: readonly Capability[], attempt: () => Promise<T>) =>
    prepare(capabilities, () =>
      partitionsOnly ? Promise.reject(new Error('it was not requested')) : attempt(),
    );
  const disks = disksOf(claim);
  const findPeers = async (): Promise<PeerNetwork | undefined> => {
    const peers = await prepare(['network', 'distance'], () => PeerNetwork.create(claim));
    if (peers !== undefined) await prepareExtra(['distance'], () => peers.prepareDelays(disks));
    return peers;
  };
  const [peers, powerCut, library] = await Promise.all([
    findPeers(),
    prepareExtra(['power'], () => preparePowerCut(disks)),
    prepareExtra(['slowDisk', 'wallClock'], () => prepareControl(disks)),
  ]);
  return { missing, peers, powerCut, library, dieWithParent: dieWithParentPrefix() };
}

/** Returns an empty prefix if the host lacks the program. */
export const dieWithParentPrefix = (): readonly string[] =>
  whyNoProgram('setpriv') === undefined ? ['setpriv', '--pdeathsig', 'KILL'] : [];
