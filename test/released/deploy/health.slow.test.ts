/** The checks that guard a rolling upgrade commit a write, whichever version the member runs. */

import { expect, test } from '@jest/globals'
import { describeReleased } from '../released-build.js'
import { DEPLOYS, runConclave, startMember } from '../versions.js'

describeReleased('the health of a member', () => {
  test.each(DEPLOYS)(
    'of version %s, checked by version %s',
    async (member, command) => {
      const { endpoints, members } = await startMember(member)
      const readIndex = async () => (await members[0]!.status(60_000))!.raftIndex
      for (const words of ['endpoint health', 'doctor --skip=disk,clocks,space']) {
        const before = await readIndex()
        await runConclave(command, ...words.split(' '), `--endpoints=${endpoints}`)
        expect(await readIndex()).toBeGreaterThan(before)
      }
    },
    240_000,
  )
})
