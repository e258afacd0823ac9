/** The list against a Set. */

import { expect, test } from '@jest/globals'
import fc from '../../../test/support/fast-check.js'
import { type Link, LinkedList } from './linked-list.js'

test('keeps the same values as a Set, even if a value is removed twice', async () => {
  const steps = fc.array(fc.option(fc.nat(), { freq: 2 }))
  await fc.assert(
    fc.property(steps, (removals) => {
      const [list, set] = [new LinkedList<number>(), new Set<number>()]
      const links: Link<number>[] = []
      for (const removal of removals) {
        if (removal === null || links.length === 0) {
          set.add(links.length)
          links.push(list.add(links.length))
        } else {
          set.delete(removal % links.length)
          links[removal % links.length]!.remove()
        }
        expect(list.first).toBe([...set][0])
      }
      expect([...list.drain()]).toEqual([...set])
      expect(list.first).toBeUndefined()
    }),
  )
})
