// Selects how vitest loads modules. Node's own loader takes less CPU than Vite's module runner.

/** Node 22 strips types too, but cannot parse `using` declarations. */
const runsSources = Number.parseInt(process.versions.node, 10) >= 24;

/** The `experimental` options of a vitest configuration. */
export const moduleLoading = runsSources
  ? // The loader's hooks only serve module mocks.
    { viteModuleRunner: false, nodeLoader: false }
  : // Caches modules by content in node_modules, because most are unchanged between runs.
    { fsModuleCache: true };
