/** Probes leave the lookups of the process to the program. */

import dns from 'node:dns'
import { expect, jest, test } from '@jest/globals'
import { createInstance } from '../instance.js'
import { dialTcp } from './dial-tcp.js'

test('probes look up one name at a time, each once, and none after they have stopped', async () => {
  const pending: { host: string; fail(): void }[] = []
  const lookup = (host: string, _options: unknown, done: (error: Error) => void) =>
    void pending.push({ host, fail: () => done(new Error('no such name')) })
  const spy = jest.spyOn(dns, 'lookup').mockImplementation(lookup as never)
  const probe = (address: string) => {
    let destroy!: () => void
    const ended = new Promise((onEnd) => {
      const instance = createInstance({ name: 's', id: 'i', address, port: 1 }, () => '')
      destroy = dialTcp(instance, () => {}, onEnd)
    })
    return { ended, destroy }
  }
  try {
    const [a, sameHost, stopped, c] = ['a', 'a', 'b', 'c'].map((name) => probe(`${name}.invalid`))
    stopped!.destroy()
    expect(pending.map(({ host }) => host)).toEqual(['a.invalid'])
    pending[0]!.fail()
    expect(await Promise.all([a!.ended, sameHost!.ended])).toEqual(['unreachable', 'unreachable'])
    expect(pending.map(({ host }) => host)).toEqual(['a.invalid', 'c.invalid'])
    pending[1]!.fail()
    expect(await c!.ended).toBe('unreachable')
  } finally {
    spy.mockRestore()
  }
})
