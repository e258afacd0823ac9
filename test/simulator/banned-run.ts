/**
 * Runs a cluster while globals are banned. Prints the hash and the number of lines of its event
 * log, and the number of watch events. Used by banned.slow.test.ts.
 */

import { op } from '../../client/kv/operations.js'
import { banGlobals } from './banned.js'
import { Simulation } from './simulation.js'

const unban = banGlobals()
const simulation = new Simulation({ seed: 3, members: 3, memberOptions: {}, tuning: {} })
await simulation.runUntilSettled(Promise.all(simulation.machines.map((machine) => machine.boot())))
await simulation.until('a leader', () => simulation.leader !== undefined)

const client = simulation.process('c1').connect()
const events: string[] = []
const watcher = client.watch({ prefix: 'k' })
const watching = (async () => {
  for await (const { type, kv } of watcher) events.push(`${type} ${kv.keyString}`)
})()
const lease = await simulation.runUntilSettled(client.lease.grant(2))
await simulation.runUntilSettled(client.kv.put('k-lease', 'x', { lease: lease.id }))
for (let i = 0; i < 10; i++) await simulation.runUntilSettled(client.kv.put(`k${i}`, `v${i}`))
await simulation.runUntilSettled(client.txn().then(op.put('k-txn', '1')).commit())
await simulation.leader?.kill()
await simulation.run(5_000)
for (const machine of simulation.machines) {
  if (machine.member !== undefined) continue
  await machine.powerLoss()
  await simulation.runUntilSettled(machine.boot())
}
await simulation.until('the lease to expire', () => events.includes('delete k-lease'))
await simulation.runUntilSettled(client.kv.get('k1'))
watcher.close()
await simulation.runUntilSettled(watching)
client.close()
for (const machine of simulation.machines) await simulation.runUntilSettled(machine.stop())
await simulation.stop()
unban()
console.log(`${simulation.log.hash} ${simulation.log.count} ${events.length}`)
