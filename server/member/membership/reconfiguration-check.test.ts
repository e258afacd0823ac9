/** Which membership changes etcd permits. */

import { describe, expect, test } from '@jest/globals'
import type { MemberRecord } from '../../../client/wire/generated/command.js'
import {
  assertMayAdd,
  assertMayPromote,
  assertMayRemove,
  type ClusterHealth,
} from './reconfiguration-check.js'

/**
 * A cluster as member 1 sees it, with a letter for each member: `s` stable connection, `c`
 * connected recently, `d` disconnected, `n` never started, `l` learner with a stable connection.
 */
function cluster(letters: string): ClusterHealth {
  const at = (id: bigint) => letters[Number(id) - 1]!
  const members: MemberRecord[] = [...letters].map((letter, i) => ({
    ID: BigInt(i + 1),
    name: letter === 'n' ? '' : `m${i + 1}`,
    peerUrls: [`http://m:${i + 1}`],
    clientUrls: [],
    isLearner: letter === 'l',
  }))
  return {
    selfId: 1n,
    members,
    isConnected: (id) => members.some(({ ID }) => ID === id) && 'scl'.includes(at(id)),
    isStable: (id) => 'sl'.includes(at(id)),
  }
}

/** Returns `ok`, or a short version of the error message. */
function outcome(act: () => void): string {
  try {
    act()
    return 'ok'
  } catch (error) {
    const { message } = error as Error
    return message.includes('not enough started')
      ? 'not enough started'
      : message.replace('etcdserver: ', '')
  }
}

describe('adding to a cluster of', () => {
  test.each([
    ['s', 'ok', 'ok'],
    ['ss', 'ok', 'ok'],
    ['sc', 'unhealthy cluster', 'unhealthy cluster'],
    ['sd', 'unhealthy cluster', 'unhealthy cluster'],
    ['sn', 'not enough started', 'unhealthy cluster'],
    ['sss', 'ok', 'ok'],
    ['ssd', 'unhealthy cluster', 'unhealthy cluster'],
    ['ssn', 'not enough started', 'unhealthy cluster'],
    ['sssn', 'ok', 'ok'],
    ['ssnn', 'not enough started', 'unhealthy cluster'],
    ['ssss', 'ok', 'ok'],
    ['sssd', 'ok', 'ok'],
    ['ssssd', 'ok', 'ok'],
    ['sssdd', 'unhealthy cluster', 'unhealthy cluster'],
    ['sl', 'ok', 'ok'],
  ])('%s; voter: %s, learner: %s', (letters, voter, learner) => {
    const health = cluster(letters)
    expect(outcome(() => assertMayAdd(health, false))).toBe(voter)
    expect(outcome(() => assertMayAdd(health, true))).toBe(learner)
  })
})

describe('promoting in a cluster of', () => {
  test.each([
    ['sl', 'ok'],
    ['ssl', 'ok'],
    ['snl', 'ok'],
    ['snnl', 'not enough started'],
    ['ssdl', 'ok'],
  ])('%s: %s', (letters, expected) => {
    expect(outcome(() => assertMayPromote(cluster(letters)))).toBe(expected)
  })
})

describe('removing from a cluster of', () => {
  test.each([
    ['s', 1n, 'not enough started'],
    ['ss', 1n, 'ok'],
    ['ss', 2n, 'ok'],
    ['sc', 2n, 'unhealthy cluster'],
    ['sd', 2n, 'ok'],
    ['sd', 1n, 'unhealthy cluster'],
    ['sn', 2n, 'ok'],
    ['sn', 1n, 'not enough started'],
    ['sss', 3n, 'ok'],
    ['ssd', 3n, 'ok'],
    ['ssd', 2n, 'unhealthy cluster'],
    ['ssn', 2n, 'not enough started'],
    ['ssssd', 2n, 'ok'],
    ['sssdd', 2n, 'unhealthy cluster'],
    ['sl', 2n, 'ok'],
    ['sdl', 3n, 'ok'],
    ['ss', 9n, 'ok'],
  ])('%s member %d: %s', (letters, id, expected) => {
    expect(outcome(() => assertMayRemove(cluster(letters), id))).toBe(expected)
  })
})
