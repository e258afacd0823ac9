/** The leader delays commit notices to idle followers, but never loses the last one. */

import { expect, test } from '@jest/globals'
import { Message, MessageType } from '../../client/wire/generated/raft.js'
import { VirtualClock } from '../../test/support/clock/virtual-clock.js'
import { CommitNotices } from './commit-notices.js'

const FOLLOWER = 2n
const NOTICE = Message.create({ type: MessageType.APPEND, to: FOLLOWER, isCommitNotice: true })
const APPEND = Message.create({ type: MessageType.APPEND, to: FOLLOWER, entries: [{ index: 1 }] })

/** Delays a notice to the follower, which then sends a message of this type. */
function receiveDuringDelay(type: MessageType) {
  const clock = new VirtualClock()
  const sent: Message[] = []
  const send = (messages: readonly Message[]) => sent.push(...messages)
  const notices = new CommitNotices({ clock, send, hasClients: () => true })
  notices.onReceived(
    Message.create({ type: MessageType.APPEND_RESPONSE, from: FOLLOWER, hasNoClients: true }),
  )
  notices.send([NOTICE])
  expect(sent).toEqual([])
  notices.onReceived(Message.create({ type, from: FOLLOWER }))
  return { clock, sent, notices }
}

test('a follower that reads gets its notice at once', () => {
  expect(receiveDuringDelay(MessageType.READ_INDEX).sent).toEqual([NOTICE])
})

test('a follower that proposes gets the append instead, and the next notice at once', () => {
  const { sent, notices } = receiveDuringDelay(MessageType.PROPOSE)
  notices.send([APPEND])
  notices.send([NOTICE])
  expect(sent).toEqual([APPEND, NOTICE])
})

test('a follower whose proposal is dropped still gets its notice', async () => {
  const { clock, sent } = receiveDuringDelay(MessageType.PROPOSE)
  await clock.advance(10)
  expect(sent).toEqual([NOTICE])
})
