/**
 * A gRPC service whose instances are found through the registry.
 *
 * Three instances are replaced one at a time under load, and no request fails. Then one
 * instance is killed; it disappears as soon as its connection closes.
 */

import { connect } from 'conclave'
import { registerConclaveResolver } from 'conclave/grpc'
import { Registry } from 'conclave/recipes'
import { withCluster } from '../cluster.js'
import { Fleet } from './fleet.js'
import { GreeterClient } from './greeter.js'

/** Concurrent requests. */
const CALLERS = 4

await withCluster(async (endpoints) => {
  const client = connect({ endpoints })
  const registry = new Registry(client, 'example-services')
  const resolver = registerConclaveResolver(registry)
  const fleet = new Fleet(endpoints)
  const greeter = new GreeterClient(resolver.target('greeter'))
  try {
    await replaceInstances(registry, fleet, greeter)
  } finally {
    greeter.close()
    await fleet.close()
    resolver.close()
    await registry.close()
    client.close()
  }
})

async function replaceInstances(
  registry: Registry,
  fleet: Fleet,
  greeter: GreeterClient,
): Promise<void> {
  const view = registry.service('greeter')
  view.on('up', ({ id, port }) => console.log(`  up      ${id} at port ${port}`))
  view.on('change', ({ id, status }) => console.log(`  change  ${id} is ${status}`))
  view.on('down', ({ id }) => console.log(`  down    ${id}`))
  await view.ready()

  console.log('Starting three instances:')
  await Promise.all(['ann', 'bob', 'cid'].map((name) => fleet.start(name)))

  console.log('Replacing all of them under load:')
  const load = startLoad(greeter)
  for (const [old, name] of [
    ['ann', 'dot'],
    ['bob', 'eve'],
    ['cid', 'fay'],
  ] as const) {
    await fleet.start(name)
    await fleet.end(old, 'SIGTERM')
  }
  const { served, failed, by } = await load.stop()
  console.log(`${served} requests served by ${[...by].sort().join(', ')}; ${failed} failed`)

  console.log('Killing one; it disappears as soon as its connection closes:')
  const gone = new Promise<void>((resolve) =>
    view.on('down', ({ id }) => {
      if (id === 'dot') resolve()
    }),
  )
  await fleet.end('dot', 'SIGKILL')
  await gone
  if (failed > 0) process.exitCode = 1
}

/** Sends requests until it is stopped. */
function startLoad(greeter: GreeterClient) {
  const by = new Set<string>()
  let [served, failed] = [0, 0]
  let isStopped = false
  const call = async () => {
    while (!isStopped)
      try {
        by.add(await greeter.greet())
        served++
      } catch (error) {
        failed++
        console.error(error)
      }
  }
  const callers = Array.from({ length: CALLERS }, call)
  return {
    async stop() {
      isStopped = true
      await Promise.all(callers)
      return { served, failed, by }
    },
  }
}
