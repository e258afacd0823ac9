/** Files from the writer can be read back, and have the shape that bbolt requires. */

import { expect, test } from '@jest/globals'
import { SeededRandom } from '../../test/support/random.js'
import { PageKind, type Pair } from './bolt-format.js'
import { PAGE_BYTES } from './bolt-pages.js'
import { BoltReader } from './bolt-reader.js'
import { streamBoltFile } from './bolt-writer.js'

async function write(pairs: readonly Pair[]): Promise<Buffer> {
  const { totalBytes, chunks } = await streamBoltFile({ key: () => [pairs] }, async () => {})
  const parts = []
  for await (const chunk of chunks) parts.push(chunk)
  const file = Buffer.concat(parts)
  expect(file.length).toBe(totalBytes)
  return file
}

async function read(file: Buffer): Promise<Pair[]> {
  const view = async (offset: number, length: number) => file.subarray(offset, offset + length)
  const reader = await BoltReader.open({ size: file.length, view })
  const pairs = []
  for await (const leaf of reader.leaves('key')) pairs.push(...leaf)
  return pairs
}

function* listBranches(file: Buffer): Generator<Buffer> {
  for (let at = 0; at < file.length; at += PAGE_BYTES * (1 + file.readUInt32LE(at + 12)))
    if (file.readUInt16LE(at + 8) === PageKind.BRANCH) yield file.subarray(at)
}

const toText = (pairs: Pair[]) =>
  pairs.map(([key, value]) => key + Buffer.from(value).toString('hex'))

test('any pairs are read back, and every branch has at least two children', async () => {
  for (let seed = 0; seed < 150; seed++) {
    const random = new SeededRandom(seed)
    const [keyBytes, valueBytes] = [random.pick([17, 900, 6000]), random.pick([1, 300, 9000])]
    const pairs = Array.from(
      { length: seed },
      (_, i): Pair => [
        `${1000 + i}`.padEnd(random.int(keyBytes), '\xff'),
        Buffer.alloc(random.int(valueBytes), i),
      ],
    )
    const file = await write(pairs)
    expect(toText(await read(file))).toEqual(toText(pairs))
    expect([...listBranches(file)].filter((page) => page.readUInt16LE(10) < 2)).toHaveLength(0)
  }
})

test('a branch that is its own child is refused', async () => {
  const file = await write(['a', 'b'].map((key) => [key, Buffer.alloc(3000)]))
  const [branch] = listBranches(file)
  branch!.copy(branch!, 24, 0, 8)
  await expect(read(file)).rejects.toThrow(/is used twice/)
})

test('the second meta page replaces a damaged first one', async () => {
  const file = await write([['a', Buffer.from('1')]])
  expect(toText(await read(file.fill(0, 32, 40)))).toEqual(['a31'])
})
