/** `conclave cluster-health`: the check of `endpoint health --cluster`, with the output of v2. */

import { sleep } from '../../../client/host/clock.js'
import { nodeClock } from '../../../client/host/clock-node.js'
import type { Client } from '../../../client/index.js'
import type { Member } from '../../../client/wire/generated/rpc.js'
import { Cluster, Maintenance } from '../../../client/wire/methods.js'
import type { CliContext } from '../../core/cli-context.js'
import { ExitCode, toCliError } from '../../core/cli-error.js'
import { findHealthProblem, withClient } from '../commands/endpoint.js'

const UNHEALTHY_EXIT_CODE = 5
const INTERVAL_MS = 10_000
const READ = { intent: 'read' } as const

/** Returns 0 if all members are healthy, and otherwise 5. @throws the errors of MemberList */
export async function clusterHealth(context: CliContext, isForever = false): Promise<number> {
  const { members } = await context.client.rpc(Cluster.memberList, {}, READ).catch((error) => {
    context.print(['cluster may be unhealthy: failed to list members'])
    throw error
  })
  for (;;) {
    const results = await Promise.all(members.map((member) => checkMember(context, member)))
    const isHealthy = results.every((result) => result.isHealthy)
    const problem = results.some((result) => result.isHealthy) ? 'degraded' : 'unavailable'
    context.print([
      ...results.flatMap(({ lines }) => lines),
      `cluster is ${isHealthy ? 'healthy' : problem}`,
    ])
    if (!isForever) return isHealthy ? ExitCode.SUCCESS : UNHEALTHY_EXIT_CODE
    context.print(['', 'next check after 10 second...', ''])
    await sleep(nodeClock, INTERVAL_MS)
  }
}

async function checkMember(context: CliContext, { ID, clientURLs }: Member) {
  const name = `member ${ID.toString(16)}`
  const lines: string[] = []
  for (const url of clientURLs) {
    try {
      const isHealthy = await withClient(context, url, checkEndpoint)
      const state = isHealthy ? 'healthy' : 'unhealthy'
      return {
        isHealthy,
        lines: [...lines, `${name} is ${state}: got ${state} result from ${url}`],
      }
    } catch (error) {
      lines.push(`failed to check the health of ${name} on ${url}: ${toCliError(error).message}`)
    }
  }
  const reason =
    clientURLs.length === 0
      ? 'no available published client urls'
      : `[${clientURLs.join(' ')}] are all unreachable`
  return { isHealthy: false, lines: [...lines, `${name} is unreachable: ${reason}`] }
}

async function checkEndpoint(client: Client): Promise<boolean> {
  const { leader, isLearner } = await client.rpc(Maintenance.status, {}, READ)
  // A learner serves no linearizable reads.
  return leader !== 0n && (isLearner || (await findHealthProblem(client)) === '')
}
