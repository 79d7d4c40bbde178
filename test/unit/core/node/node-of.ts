// A stub node with only the components that a test provides. Using any other throws an error that
// names it.
import type { NodeParts } from '../../../../src/core/node/assembly.ts';
import { NodeCounters } from '../../../../src/core/node/runtime/counters.ts';

type Stub<Part> = Part extends (...args: never[]) => unknown ? Part : Partial<Part>;

export type Stubs = { readonly [Name in keyof NodeParts]?: Stub<NodeParts[Name]> };

/** Optional plain values, as opposed to components. */
const PLAIN: ReadonlySet<string> = new Set(['options', 'limits', 'self']);

export function nodeOf(stubs: Stubs): NodeParts {
  const parts = Object.entries(stubs).map(([name, part]) => [
    name,
    isLiteral(part) && !PLAIN.has(name) ? strict(name, part) : part,
  ]);
  // Any component may update the counters.
  const counters = new NodeCounters();
  return strict('node', { counters, ...Object.fromEntries(parts) } as NodeParts);
}

/** Whether it is an object literal from the test rather than a class instance. */
function isLiteral(part: unknown): part is object {
  return (
    typeof part === 'object' && part !== null && Object.getPrototypeOf(part) === Object.prototype
  );
}

function strict<T extends object>(name: string, part: T): T {
  return new Proxy(part, {
    get(target, key) {
      if (typeof key === 'string' && !(key in target)) {
        throw new Error(`the test has no stub for ${name}.${key}`);
      }
      return Reflect.get(target, key) as unknown;
    },
  });
}
