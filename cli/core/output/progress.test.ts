/** Tests the progress line. */

import { PassThrough } from 'node:stream'
import { text } from 'node:stream/consumers'
import { expect, test } from '@jest/globals'
import { VirtualClock } from '../../../test/support/clock/virtual-clock.js'
import { withProgress } from './progress.js'

async function draw(screen: object, env = {}): Promise<string[]> {
  const clock = new VirtualClock()
  const stderr = Object.assign(new PassThrough(), screen)
  const work = withProgress({ stderr, env }, { label: 'Saving', clock }, async (progress) => {
    progress.update(5, 20)
    clock.advance(210)
    progress.startStep('Checking \x1b')
    clock.advance(210)
    throw new Error('failed')
  })
  await expect(work).rejects.toThrow('failed')
  expect(clock.timerCount).toBe(0)
  return (await text(stderr.end())).split('\r\x1b[K')
}

test('redraws one line, and erases it after a failure', async () => {
  expect(await draw({ isTTY: true })).toEqual([
    '',
    'Saving [=====               ] 25% 5 of 20 0s',
    'Checking ? 0s',
    '',
  ])
})

test('fits a narrow terminal', async () => {
  expect(await draw({ isTTY: true, columns: 7 })).toEqual(['', 'Saving', 'Checki', ''])
})

test('writes nothing to a pipe or a dumb terminal', async () => {
  expect(await draw({})).toEqual([''])
  expect(await draw({ isTTY: true }, { TERM: 'dumb' })).toEqual([''])
})
