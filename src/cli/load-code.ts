// Loads modules without growing V8's young generation beyond what an idle node needs.
import { setFlagsFromString } from 'node:v8';

/**
 * When many objects survive a garbage collection, V8 multiplies the young generation's size by the
 * current value of this factor, up to 32 MB. Loaded code always survives, so loading would leave an
 * idle process with the full 32 MB. A factor of 1 prevents that; resetting it to 2 afterwards lets
 * the young generation grow with the workload as usual.
 */
const setGrowthFactor = (factor: 1 | 2): void => {
  setFlagsFromString(`--semi-space-growth-factor=${factor}`);
};

export async function loadCode<T>(load: () => Promise<T>): Promise<T> {
  setGrowthFactor(1);
  try {
    return await load();
  } finally {
    setGrowthFactor(2);
  }
}
