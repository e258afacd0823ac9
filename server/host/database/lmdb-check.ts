/**
 * Checks a whole LMDB file before LMDB opens it.
 *
 * 1. The first two pages are meta pages: a page header with the flag `META`, then
 *    `MDB_meta` with magic, version, page size, last page and transaction (see mdb.c).
 *    The meta page with the later transaction is the current one.
 * 2. All pages of its B-trees must be valid. The file may end before its last page, since LMDB does
 *    not write pages that were allocated and freed in the same commit.
 * 3. A lost write leaves an older page, which is valid in itself. But each commit of every release
 *    writes the roots of the meta page's two B-trees, and no page is in use twice, or in use and free.
 * 4. The records must match the seal; see checksums.ts.
 */

import { setImmediate } from 'node:timers/promises'
import { withFile } from '../../../client/host/files/file-system.js'
import { Checksums, SEAL_KEY } from './checksums.js'
import type { RecordListener } from './database.js'
import { DatabaseDamaged } from './database-damaged.js'
import { KEY_BYTES_MAX } from './key.js'
import {
  type FileLayout,
  FLAGS_AT,
  HEADER_BYTES,
  PAGE_FLAGS,
  PageReader,
  parseTree,
  readBytes,
  readWord,
  TREE_BYTES,
  type Tree,
  WORD_BYTES,
} from './lmdb-pages.js'
import { RecordSums, sumRecord } from './record-sums.js'

/** Offset of the two B-trees of a meta page. The last page and the transaction follow them. */
const TREES_AT = HEADER_BYTES + 8 + 2 * WORD_BYTES
const META_BYTES = TREES_AT + 2 * TREE_BYTES + 2 * WORD_BYTES + 8
const MAGIC = 0xbeefc0de
const VERSION = 2
/** Upper bound on the bytes that LMDB has allocated at the end of a file, and has not written. */
const UNWRITTEN_BYTES_MAX = 16 * 2 ** 30
/** Bytes that are checked in one turn of the event loop. */
const SLICE_BYTES = 256 * 1024

/** A file that has passed the check. */
export interface CheckedDatabase {
  /** Size of the file up to its last page. */
  readonly dataBytes: number
  readonly checksums: Checksums
}

interface MetaPage extends FileLayout {
  readonly freePages: Tree
  readonly main: Tree
}

/** Checks a file without changing it. @throws {DatabaseDamaged} */
export function checkDatabase(path: string, onRecord?: RecordListener): Promise<CheckedDatabase> {
  return withFile(path, 'r', async (file) => {
    const { size } = await file.stat()
    const meta = readCurrentMetaPage(path, file.fd)
    const dataBytes = (meta.lastPage + 1) * meta.pageBytes
    if (dataBytes > size + UNWRITTEN_BYTES_MAX)
      throw new DatabaseDamaged(path, `it has only ${size} of ${dataBytes} bytes`)
    const steps = checkTrees(path, new PageReader(path, file.fd, size, meta), meta, onRecord)
    for (let bytes = 0; ;) {
      const step = steps.next()
      if (step.done) return { dataBytes, checksums: step.value }
      bytes += step.value
      if (bytes >= SLICE_BYTES) bytes = await setImmediate(0)
    }
  })
}

/** Whether a file starts like an LMDB database. */
export function isDatabaseFile(path: string): Promise<boolean> {
  return withFile(path, 'r', async ({ fd }) => typeof readMetaPage(path, fd, 0) !== 'string')
}

function* checkTrees(
  path: string,
  pages: PageReader,
  meta: MetaPage,
  onRecord: RecordListener | undefined,
): Generator<number, Checksums> {
  const check = (isValid: boolean, detail: string): void => {
    if (!isValid) throw new DatabaseDamaged(path, detail)
  }
  yield* pages.walk(meta.freePages, false, (_, list) =>
    check(claimFreePages(pages, list), 'its list of free pages is invalid'),
  )
  const trees = new Map<string, Tree>()
  let seal: Buffer | undefined
  yield* pages.walk(meta.main, true, (key, value, isTable) => {
    check(!isTable || value.length === TREE_BYTES, 'its list of tables is invalid')
    if (isTable) trees.set(key.replace(/\0$/, ''), parseTree(value))
    else if (key === SEAL_KEY) seal = Buffer.from(value)
  })
  pages.assertCurrent(meta.freePages)
  pages.assertCurrent(meta.main)
  const tables = new Map<string, RecordSums>()
  for (const [name, tree] of trees) {
    const sums = new RecordSums()
    tables.set(name, sums)
    check(tree.flags === 0, 'its list of tables is invalid')
    yield* pages.walk(tree, true, (key, value, isTable) => {
      check(!isTable && key.length <= KEY_BYTES_MAX, 'a record has an invalid header')
      sums.append(key, sumRecord(key, value), value.length)
      onRecord?.(name, key, value)
    })
  }
  const checksums = new Checksums(tables)
  const damage = seal && checksums.checkSeal(seal, meta.transaction)
  check(damage === undefined, damage!)
  return checksums
}

/**
 * Claims the pages of a list, and returns whether the list is valid. It has its length, then page
 * numbers. A negative number is the length of the run that starts at the next page, and 0 is a gap.
 */
function claimFreePages(pages: PageReader, list: Buffer): boolean {
  if (list.length < WORD_BYTES) return list.length === 0
  const count = readWord(list, 0)
  if ((count + 1) * WORD_BYTES > list.length) return false
  for (let i = 1, runLength = 1; i <= count; i++) {
    const at = i * WORD_BYTES
    const entry = WORD_BYTES === 4 ? list.readInt32LE(at) : Number(list.readBigInt64LE(at))
    if (entry > 0) pages.claim(entry, runLength)
    runLength = entry < 0 ? -entry : 1
  }
  return true
}

function readCurrentMetaPage(path: string, descriptor: number): MetaPage {
  const first = readMetaPage(path, descriptor, 0)
  if (typeof first === 'string') throw new DatabaseDamaged(path, `its first page ${first}`)
  const { pageBytes } = first
  if (pageBytes < 256 || pageBytes > 65_536 || (pageBytes & (pageBytes - 1)) !== 0)
    throw new DatabaseDamaged(path, `its page size is invalid (${pageBytes} bytes)`)
  const second = readMetaPage(path, descriptor, pageBytes)
  if (typeof second === 'string') throw new DatabaseDamaged(path, `its second page ${second}`)
  const meta = first.transaction >= second.transaction ? first : second
  if (meta.pageBytes !== pageBytes)
    throw new DatabaseDamaged(path, 'its first two pages have different page sizes')
  return meta
}

/** Reads a meta page. Returns a description of the damage if it is invalid. */
function readMetaPage(path: string, descriptor: number, position: number): MetaPage | string {
  const page = Buffer.alloc(META_BYTES)
  if (readBytes(path, descriptor, page, position) < META_BYTES) return 'is truncated'
  if (
    (page.readUInt16LE(FLAGS_AT) & PAGE_FLAGS.meta) === 0 ||
    page.readUInt32LE(HEADER_BYTES) !== MAGIC
  )
    return 'does not belong to an LMDB database'
  const version = page.readUInt32LE(HEADER_BYTES + 4) & 0xffff
  if (version !== VERSION) return `has format ${version} instead of ${VERSION}`
  return {
    pageBytes: page.readUInt32LE(TREES_AT),
    freePages: parseTree(page, TREES_AT),
    main: parseTree(page, TREES_AT + TREE_BYTES),
    lastPage: readWord(page, TREES_AT + 2 * TREE_BYTES),
    transaction: readWord(page, TREES_AT + 2 * TREE_BYTES + WORD_BYTES),
  }
}
