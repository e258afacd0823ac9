/**
 * Streams a bbolt file without a temporary copy. The file starts with its page count and the number
 * of its last page, so the trees are built twice: once to count the pages, and once to encode them.
 */

import { runInTurns, type Steps } from '../mvcc/steps.js'
import { BUCKET_BYTES, BUCKET_FLAG, encodeMetaPage, type Pair } from './bolt-format.js'
import { PAGE_BYTES, PageCounter, PageEncoder } from './bolt-pages.js'
import { TreeBuilder } from './bolt-tree.js'

/**
 * Buckets by name. Each function returns the sorted pairs of its bucket in slices, and returns the
 * same pairs every time. With `needsOnlyLengths`, the values may have any content.
 */
export type BucketSources = Readonly<
  Record<string, (needsOnlyLengths: boolean) => Iterable<readonly Pair[]>>
>

/** A bbolt file that is encoded while it is read. */
export interface BoltStream {
  readonly totalBytes: number
  readonly chunks: AsyncIterable<Uint8Array>
}

/**
 * Computes the size of a file, and returns its stream.
 *
 * @param pause awaited after each slice. Its errors end the stream.
 */
export async function streamBoltFile(
  buckets: BucketSources,
  pause: () => Promise<void>,
): Promise<BoltStream> {
  const counter = new PageCounter()
  const rootPage = await runInTurns(buildTrees(buckets, counter), pause)
  const meta = { pageBytes: PAGE_BYTES, rootPage, pageCount: counter.pageCount }
  async function* encode(): AsyncGenerator<Uint8Array> {
    yield encodeMetaPage(0, { ...meta, transaction: 2 })
    yield encodeMetaPage(1, { ...meta, transaction: 1 })
    const encoder = new PageEncoder()
    for (const _ of buildTrees(buckets, encoder)) {
      yield* encoder.takeFull()
      await pause()
    }
    if (encoder.pageCount !== meta.pageCount)
      throw new Error(`Encoded ${encoder.pageCount} pages, expected ${meta.pageCount}`)
    yield* encoder.takeAll()
  }
  return { totalBytes: meta.pageCount * PAGE_BYTES, chunks: encode() }
}

/** Adds all pages, with one step for each slice. Returns the root page of the list of buckets. */
function* buildTrees(buckets: BucketSources, pages: PageCounter): Steps<number> {
  const root = new TreeBuilder(pages, BUCKET_FLAG)
  for (const name of Object.keys(buckets).sort()) {
    const tree = new TreeBuilder(pages)
    for (const slice of buckets[name]!(!(pages instanceof PageEncoder))) {
      for (const pair of slice) tree.add(pair)
      yield
    }
    const bucket = Buffer.alloc(BUCKET_BYTES)
    bucket.writeUInt32LE(tree.finish())
    root.add([name, bucket])
  }
  return root.finish()
}
