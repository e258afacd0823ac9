/**
 * Checks that a file is a complete LMDB database. LMDB reads through a memory map, so a damaged
 * file would crash the process.
 *
 * 1. The first two pages are meta pages: a page header with the flag `META`, then
 *    `MDB_meta` with magic, version, page size, last page and transaction (see mdb.c).
 *    The meta page with the later transaction is the current one.
 * 2. A file that includes the last page of that transaction is complete. Its root pages must be
 *    intact. The other pages of its B-trees are read only on request.
 * 3. A shorter file may still be intact, since LMDB does not write pages that were allocated and
 *    freed in the same commit. It is damaged if one of the B-trees refers to a missing page.
 */

import type { FileHandle } from 'node:fs/promises'
import { ConclaveError } from '../../../client/errors.js'
import { withFile } from '../../../client/host/files/file-system.js'
import { IS_32_BIT } from './lmdb-map.js'

/** Size of page numbers, transaction ids and pointers. */
const WORD_BYTES = IS_32_BIT ? 4 : 8
/** A page header has the page's number and another word, then padding, flags, and the bounds of the free space. */
const FLAGS_AT = 2 * WORD_BYTES + 2
const HEADER_BYTES = FLAGS_AT + 6
/** Size of `MDB_db`, which describes a B-tree and ends with its root page. */
const TREE_BYTES = 8 + 5 * WORD_BYTES
/** Offset of the two B-trees of a meta page. The last page and the transaction follow them. */
const TREES_AT = HEADER_BYTES + 8 + 2 * WORD_BYTES
const META_BYTES = TREES_AT + 2 * TREE_BYTES + 2 * WORD_BYTES + 8
const MAGIC = 0xbeefc0de
const VERSION = 2
const PAGE_FLAGS = { branch: 0x01, leaf: 0x02, meta: 0x08 }
const NODE_FLAGS = { big: 0x01, table: 0x02 }
const NO_PAGE = 2n ** BigInt(8 * WORD_BYTES) - 1n
const DEPTH_MAX = 64

/** The file is not a complete LMDB database. */
export class DatabaseDamaged extends ConclaveError {
  override readonly name = 'DatabaseDamaged'
  declare readonly code: 'DATABASE_DAMAGED'

  constructor(
    readonly path: string,
    readonly detail: string,
  ) {
    super(
      'DATABASE_DAMAGED',
      `The database ${path} is damaged: ${detail}. Remove this member's data and let it join the cluster again, or restore a backup.`,
    )
  }
}

/**
 * Checks a file without changing it. Returns its size in bytes up to its last page.
 *
 * @param isThorough whether to read all pages of the B-trees. Default false: only their roots.
 * @throws {DatabaseDamaged}
 */
export async function checkDatabase(path: string, isThorough = false): Promise<number> {
  const result = await withFile(path, 'r', (file) => measure(file, isThorough))
  if (typeof result === 'string') throw new DatabaseDamaged(path, result)
  return result
}

/** Whether a file starts like an LMDB database. */
export function isDatabaseFile(path: string): Promise<boolean> {
  return withFile(
    path,
    'r',
    async (file) => typeof parseMetaPage(await read(file, 0, META_BYTES)) !== 'string',
  )
}

/** Returns the size of the database, or a description of the damage. */
async function measure(file: FileHandle, isThorough: boolean): Promise<number | string> {
  const first = parseMetaPage(await read(file, 0, META_BYTES))
  if (typeof first === 'string') return `its first page ${first}`
  const { pageBytes } = first
  if (pageBytes < 256 || pageBytes > 65_536 || (pageBytes & (pageBytes - 1)) !== 0)
    return `its page size is invalid (${pageBytes} bytes)`
  const second = parseMetaPage(await read(file, pageBytes, META_BYTES))
  if (typeof second === 'string') return `its second page ${second}`
  const meta = first.transaction >= second.transaction ? first : second
  if (meta.pageBytes !== pageBytes) return 'its first two pages have different page sizes'
  const { size } = await file.stat()
  const needed = (meta.lastPage + 1n) * BigInt(pageBytes)
  const isShort = BigInt(size) < needed
  const count = BigInt(Math.floor(size / pageBytes))
  const pages = { file, pageBytes, count, readsChildren: isShort || isThorough }
  for (const root of meta.roots)
    if (!(await isTreeComplete(pages, root, 0)))
      return isShort
        ? `it has only ${size} of ${needed} bytes, and missing pages are in use`
        : 'pages that are in use have invalid contents'
  return Number(needed)
}

interface MetaPage {
  readonly pageBytes: number
  readonly roots: readonly bigint[]
  readonly lastPage: bigint
  readonly transaction: bigint
}

/** Parses a meta page. Returns a description of the damage if it is invalid. */
function parseMetaPage(page: Buffer): MetaPage | string {
  if (page.length < META_BYTES) return 'is truncated'
  if (
    (page.readUInt16LE(FLAGS_AT) & PAGE_FLAGS.meta) === 0 ||
    page.readUInt32LE(HEADER_BYTES) !== MAGIC
  )
    return 'does not belong to an LMDB database'
  const version = page.readUInt32LE(HEADER_BYTES + 4) & 0xffff
  if (version !== VERSION) return `has format ${version} instead of ${VERSION}`
  return {
    pageBytes: page.readUInt32LE(TREES_AT),
    roots: [readRoot(page, TREES_AT), readRoot(page, TREES_AT + TREE_BYTES)],
    lastPage: readWord(page, TREES_AT + 2 * TREE_BYTES),
    transaction: readWord(page, TREES_AT + 2 * TREE_BYTES + WORD_BYTES),
  }
}

interface Pages {
  readonly file: FileHandle
  readonly pageBytes: number
  /** Number of complete pages in the file. */
  readonly count: bigint
  /** Whether the pages below a branch page are checked. */
  readonly readsChildren: boolean
}

/** Whether the file contains all pages of a B-tree. */
async function isTreeComplete(pages: Pages, number: bigint, depth: number): Promise<boolean> {
  if (number === NO_PAGE) return true
  if (number >= pages.count || depth > DEPTH_MAX) return false
  const page = await read(pages.file, Number(number) * pages.pageBytes, pages.pageBytes)
  const flags = page.readUInt16LE(FLAGS_AT)
  if (readWord(page, 0) !== number) return false
  if ((flags & (PAGE_FLAGS.branch | PAGE_FLAGS.leaf)) === 0) return false
  if (flags & PAGE_FLAGS.branch && !pages.readsChildren) return true
  const nodes = page.readUInt16LE(FLAGS_AT + 2) >> 1
  for (let i = 0; i < nodes; i++) {
    const at = findNodeOffset(page, i)
    if (at < 0) return false
    if (flags & PAGE_FLAGS.branch) {
      const low = page.readUInt32LE(at)
      const child = BigInt(low) | (BigInt(IS_32_BIT ? 0 : page.readUInt16LE(at + 4)) << 32n)
      if (!(await isTreeComplete(pages, child, depth + 1))) return false
      continue
    }
    const data = at + 8 + page.readUInt16LE(at + 6)
    const kind = page.readUInt16LE(at + 4)
    if (kind & NODE_FLAGS.big) {
      if (data + 3 * WORD_BYTES > page.length) return false
      const end = readWord(page, data) + readWord(page, data + 2 * WORD_BYTES)
      if (end > pages.count) return false
    } else if (kind & NODE_FLAGS.table) {
      if (data + TREE_BYTES > page.length) return false
      if (!(await isTreeComplete(pages, readRoot(page, data), depth + 1))) return false
    }
  }
  return true
}

function readWord(page: Buffer, at: number): bigint {
  return IS_32_BIT ? BigInt(page.readUInt32LE(at)) : page.readBigUInt64LE(at)
}

function readRoot(page: Buffer, treeAt: number): bigint {
  return readWord(page, treeAt + TREE_BYTES - WORD_BYTES)
}

/** Returns the offset of node `i`, or -1 if it is outside the page. */
function findNodeOffset(page: Buffer, i: number): number {
  const pointer = HEADER_BYTES + 2 * i
  if (pointer + 2 > page.length) return -1
  const at = HEADER_BYTES + page.readUInt16LE(pointer)
  return at + 8 > page.length ? -1 : at
}

/** Reads up to `length` bytes, fewer at the end of the file. */
async function read(file: FileHandle, position: number, length: number): Promise<Buffer> {
  const { buffer, bytesRead } = await file.read(Buffer.alloc(length), 0, length, position)
  return buffer.subarray(0, bytesRead)
}
