/**
 * The Huffman code of HPACK (RFC 7541, appendix B), decoding only.
 *
 * The code is canonical: codes of the same length are consecutive numbers in the order of their
 * symbols, and longer codes continue after shorter ones. The lengths alone therefore determine the
 * tree.
 */

/** Code length in bits of the symbols 0 to 255 and of the end-of-string symbol. */
export const CODE_LENGTHS = [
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
]
const END_OF_STRING = 256
const PADDING_BITS_MAX = 7
/** Length of the shortest code. */
const CODE_BITS_MIN = 5

/**
 * The code as a binary tree. Each node has two cells, one for bit 0 and one for bit 1. A cell
 * contains the number of the next node, or the bitwise complement of a symbol.
 */
const TREE = buildTree()

function buildTree(): Int16Array {
  const order = CODE_LENGTHS.map((length, symbol) => ({ length, symbol }))
  order.sort((a, b) => a.length - b.length || a.symbol - b.symbol)
  const tree = new Int16Array(2 * CODE_LENGTHS.length)
  let nodes = 1
  let code = 0
  let codeBits = order[0]!.length
  for (const { length, symbol } of order) {
    code *= 2 ** (length - codeBits)
    codeBits = length
    let node = 0
    for (let bit = length - 1; bit > 0; bit--) {
      const cell = 2 * node + ((code >>> bit) & 1)
      if (tree[cell] === 0) tree[cell] = nodes++
      node = tree[cell]!
    }
    tree[2 * node + (code & 1)] = ~symbol
    code++
  }
  return tree
}

/**
 * Decodes the bytes from `from` to `to`. Returns undefined if they are not a valid Huffman code.
 */
export function decodeHuffman(bytes: Uint8Array, from: number, to: number): string | undefined {
  // A string that grew by single characters would keep an object for each of them.
  const text = Buffer.allocUnsafe(Math.ceil((8 * (to - from)) / CODE_BITS_MIN))
  let length = 0
  let node = 0
  let bitsSinceSymbol = 0
  let isPadding = true
  for (let at = from; at < to; at++) {
    const byte = bytes[at]!
    for (let bit = 7; bit >= 0; bit--) {
      const value = (byte >> bit) & 1
      const next = TREE[2 * node + value]!
      bitsSinceSymbol++
      if (value === 0) isPadding = false
      if (next >= 0) {
        node = next
        continue
      }
      if (~next === END_OF_STRING) return undefined
      text[length++] = ~next
      node = 0
      bitsSinceSymbol = 0
      isPadding = true
    }
  }
  return bitsSinceSymbol <= PADDING_BITS_MAX && isPadding
    ? text.toString('latin1', 0, length)
    : undefined
}
