/** Tests how `conclave up` checks the data that an earlier run has left behind. */

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from '@jest/globals'
import { createLocalMembers, findMembersWithoutData } from './local-cluster.js'

const members = createLocalMembers({ size: 3, port: 1000 })
let directory: string

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'conclave-up-'))
})
afterEach(() => rmSync(directory, { recursive: true }))

function writeData(name: string): void {
  mkdirSync(join(directory, name, 'member'), { recursive: true })
  writeFileSync(join(directory, name, 'member', 'db'), '')
}

test('finds members without data if other members have data', () => {
  expect(findMembersWithoutData(directory, members)).toEqual([])
  writeData('infra1')
  writeData('infra3')
  expect(findMembersWithoutData(directory, members)).toEqual(['infra2'])
  writeData('infra2')
  expect(findMembersWithoutData(directory, members)).toEqual([])
})
