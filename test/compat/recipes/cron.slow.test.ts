/** Cron on real servers: ticks, failover, retries, chains, pauses, and cleanup. */

import { expect, test } from '@jest/globals'
import { Cron, type RunContext } from '../../../recipes/index.js'
import { checkCron } from '../../checkers/cron-rules.js'
import { waitFor } from '../../support/processes/process-cluster.js'
import { onServers } from './on-servers.js'

onServers((server) => {
  test('two nodes share jobs: each tick runs once, even if one of the nodes stops', async () => {
    const calls: RunContext[] = []
    const received = new Set<() => void>()
    const called = (isEnough: () => boolean) =>
      new Promise<void>((resolve) => {
        const look = () => {
          if (!isEnough()) return
          received.delete(look)
          resolve()
        }
        received.add(look)
        look()
      })
    const note = (context: RunContext) => {
      calls.push(context)
      for (const look of [...received]) look()
    }
    const of = (job: string) => calls.filter((call) => call.job === job)
    const nodes = ['a', 'b'].map((node) => {
      const options = { node, ttlSeconds: 2, prefix: 'jobs', standInMs: 500 }
      const cron = new Cron(server.client(), 'g', options)
      cron.handle('beat', note).handle('after', note)
      cron.handle('flaky', (context) => {
        note(context)
        if (context.attempt === 1) throw new Error('at first')
        context.log('at last')
      })
      return cron
    })
    const [a, b] = nodes as [Cron, Cron]
    await Promise.all([a.start(), b.start()])
    await a.put({ name: 'beat', schedule: '* * * * * *' })
    await a.put({ name: 'flaky', attemptsMax: 3, backoffMinMs: 100 })
    await a.put({ name: 'after', after: { job: 'flaky' } })
    expect(await b.put({ name: 'after', after: { job: 'flaky' } })).toBe(false)

    await b.trigger('flaky')
    await called(() => of('after').length === 1)
    expect(of('flaky').map(({ attempt }) => attempt)).toEqual([1, 2])
    const [record] = await a.history('flaky')
    expect(record).toMatchObject({ outcome: 'success', attempt: 2, log: 'at last\n' })

    await called(() => of('beat').length >= 2)
    const runner = of('beat').at(-1)!.node
    await (runner === 'a' ? a : b).close()
    await called(() => of('beat').at(-1)!.node !== runner && of('beat').length >= 4)
    const beats = of('beat').map((call) => ({ ...call, startMs: 0, heldUntilMs: -1 }))
    expect(checkCron(beats, {})).toEqual([])

    const other = runner === 'a' ? b : a
    await other.pause({ note: 'enough', by: 'test', job: 'beat' })
    const [beat] = (await other.jobs()).filter(({ job }) => job.name === 'beat')
    expect(beat).toMatchObject({ paused: { note: 'enough' }, nodes: [other.node] })
    for (const name of ['beat', 'flaky', 'after']) expect(await other.remove(name)).toBe(true)
    await other.close()
    expect(await server.client().kv.count({ prefix: 'jobs/' })).toBe(0)
  }, 60_000)

  test('300 jobs follow one job, and 300 others remove themselves when they are done', async () => {
    // On a busy machine, the last of 600 concurrent calls takes longer than the default timeout.
    const client = server.client()
    const cron = new Cron(client, 'g', { prefix: 'many', concurrency: 20 })
    const errors: unknown[] = []
    const ran: string[] = []
    cron.on('error', (error) => errors.push(error)).handle('work', ({ job }) => ran.push(job))
    const names = Array.from({ length: 300 }, (_, i) => i)
    const job = { handler: 'work', historyAgeMs: 1_000 }
    await Promise.all(
      names.flatMap((i) => [
        cron.put({ ...job, name: `follower-${i}`, after: { job: 'first' } }),
        cron.put({ ...job, name: `once-${i}`, runInMs: 0, removeWhenDone: true }),
      ]),
    )
    await cron.put({ ...job, name: 'first', runInMs: 0 })
    await cron.start()
    // The node, and the record, the counter and the last success of each job that stays.
    const isTidy = async () => ran.length >= 601 && (await client.kv.count('many/')) === 904
    await waitFor('the history to expire', isTidy)
    expect([ran.length, new Set(ran).size, errors]).toEqual([601, 601, []])
    expect(await cron.jobs()).toHaveLength(301)
    await cron.close()
  }, 60_000)
})
