// The HPACK Huffman decoder (RFC 7541, 5.2 and appendix B), which reads four bits at a time.
import { ERROR_CODE, ConnectionError } from './codes.ts';

/**
 * The code length of each symbol. The last is EOS, which must not appear in a string. The code is
 * canonical: codes of equal length ascend with their symbols.
 */
const CODE_BITS = [
  13, 23, 28, 28, 28, 28, 28, 28, 28, 24, 30, 28, 28, 30, 28, 28, 28, 28, 28, 28, 28, 28, 30, 28,
  28, 28, 28, 28, 28, 28, 28, 28, 6, 10, 10, 12, 13, 6, 8, 11, 10, 10, 8, 11, 8, 6, 6, 6, 5, 5, 5,
  6, 6, 6, 6, 6, 6, 6, 7, 8, 15, 6, 12, 10, 13, 6, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7,
  7, 7, 7, 7, 7, 7, 8, 7, 8, 13, 19, 13, 14, 6, 15, 5, 6, 5, 6, 5, 6, 6, 6, 5, 7, 7, 6, 6, 6, 5, 6,
  7, 6, 5, 5, 6, 7, 7, 7, 7, 7, 15, 11, 14, 13, 28, 20, 22, 20, 20, 22, 22, 22, 23, 22, 23, 23, 23,
  23, 23, 24, 23, 24, 24, 22, 23, 24, 23, 23, 23, 23, 21, 22, 23, 22, 23, 23, 24, 22, 21, 20, 22,
  22, 23, 23, 21, 23, 22, 22, 24, 21, 22, 23, 23, 21, 21, 22, 21, 23, 22, 23, 23, 20, 22, 22, 22,
  23, 22, 22, 23, 26, 26, 20, 19, 22, 23, 22, 25, 26, 26, 26, 27, 27, 26, 24, 25, 19, 21, 26, 27,
  27, 26, 27, 24, 21, 21, 26, 26, 28, 27, 27, 27, 20, 24, 20, 21, 22, 21, 21, 23, 22, 22, 25, 25,
  24, 24, 26, 23, 26, 27, 26, 26, 27, 27, 27, 27, 27, 28, 27, 27, 27, 27, 27, 26, 30,
] as const;
const EOS = 256;

/** A node of the code tree: an inner node with two children, or a leaf with a symbol. */
interface Node {
  readonly children: [Node | undefined, Node | undefined];
  readonly byte: number | undefined;
  /** The path to this node is valid padding: a prefix of EOS shorter than 8 bits. */
  readonly mayEnd: boolean;
}

const createNode = (byte: number | undefined, mayEnd: boolean): Node => ({
  children: [undefined, undefined],
  byte,
  mayEnd,
});

function codeTree(): Node {
  const root = createNode(undefined, true);
  const order = [...CODE_BITS.keys()].toSorted(
    (one, other) => (CODE_BITS[one] ?? 0) - (CODE_BITS[other] ?? 0) || one - other,
  );
  let code = 0;
  let bitsBefore = 0;
  for (const byte of order) {
    const bits = CODE_BITS[byte] ?? 0;
    code *= 2 ** (bits - bitsBefore);
    bitsBefore = bits;
    let node = root;
    for (let left = bits - 1; left >= 0; left--) {
      const side = ((code >>> left) & 1) === 0 ? 0 : 1;
      const depth = bits - left;
      node = node.children[side] ??= createNode(
        left === 0 ? byte : undefined,
        node.mayEnd && side === 1 && depth < 8,
      );
    }
    code += 1;
  }
  return root;
}

/**
 * A transition is packed into one integer. Bits 0 to 7 hold the next of the 256 states, bits 8 to
 * 15 the emitted byte, and the two flags below say whether it emits a byte or is invalid.
 */
const HAS_BYTE = 1 << 16;
const IS_INVALID = 1 << 17;

/** Builds the transition table: the emitted byte and next state for each inner node and nibble. */
function transitionTable(): { readonly steps: Int32Array; readonly mayEnd: readonly boolean[] } {
  const root = codeTree();
  const states = [root];
  const stateIds = new Map([[root, 0]]);
  const steps: number[] = [];
  for (const state of states) {
    for (let bits = 0; bits < 16; bits++) {
      let node: Node | undefined = state;
      let output = 0;
      for (let left = 3; left >= 0 && node !== undefined; left--) {
        node = node.children[(bits >>> left) & 1];
        if (node?.byte === undefined) continue;
        if (node.byte === EOS) node = undefined;
        else {
          output = HAS_BYTE | (node.byte << 8);
          node = root;
        }
      }
      if (node === undefined) {
        steps.push(IS_INVALID);
        continue;
      }
      let stateId = stateIds.get(node);
      if (stateId === undefined) {
        stateId = states.push(node) - 1;
        stateIds.set(node, stateId);
      }
      steps.push(output | stateId);
    }
  }
  return { steps: Int32Array.from(steps), mayEnd: states.map(({ mayEnd }) => mayEnd) };
}

const { steps, mayEnd } = transitionTable();

/** Maximum decoded bytes per encoded byte: the shortest code has 5 bits. */
const MAX_GROWTH = 8 / 5;
let scratch = Buffer.alloc(1024);

/** Decodes to a Latin-1 string. Throws COMPRESSION_ERROR for EOS or invalid padding. */
export function decodeHuffman(bytes: Uint8Array, from: number, to: number): string {
  const maxLength = Math.ceil((to - from) * MAX_GROWTH);
  if (scratch.length < maxLength) scratch = Buffer.alloc(maxLength);
  let length = 0;
  let state = 0;
  for (let at = from; at < to; at++) {
    const byte = bytes[at] ?? 0;
    for (let shift = 4; shift >= 0; shift -= 4) {
      const step = steps[(state << 4) | ((byte >>> shift) & 15)] ?? IS_INVALID;
      if ((step & IS_INVALID) !== 0) throw huffmanError();
      if ((step & HAS_BYTE) !== 0) scratch[length++] = (step >>> 8) & 255;
      state = step & 255;
    }
  }
  if (mayEnd[state] !== true) throw huffmanError();
  return scratch.toString('latin1', 0, length);
}

const huffmanError = (): ConnectionError =>
  new ConnectionError(ERROR_CODE.compression, 'invalid Huffman code in an HPACK string');
