/** Runs members, services and commands of a released version or of this one, until the test ends. */

import { expect } from '@jest/globals'
import { silentLog } from '../../client/host/log.js'
import type { ConnectOptions } from '../../client/index.js'
import * as recipes from '../../recipes/index.js'
import { cleanups } from '../support/cleanups.js'
import { PATIENT_MS } from '../support/client/patient.js'
import { sampleCases } from '../support/depth.js'
import {
  OUR_COMMAND,
  ProcessCluster,
  type ServerProgram,
} from '../support/processes/process-cluster.js'
import { conclave, runQuickly } from '../support/tools/own-command.js'
import { buildRelease, LAST_RELEASE } from './released-build.js'

/** The version of a member, a service or a command. */
export type Version = typeof LAST_RELEASE | 'today'

/** A deploy from the last release, and one back to it, as rows of `test.each`. A short run has one. */
export const DEPLOYS = sampleCases<[from: Version, to: Version]>(
  [
    [LAST_RELEASE, 'today'],
    ['today', LAST_RELEASE],
  ],
  1,
)

/** Returns the program that runs a member. */
export async function getServer(version: Version): Promise<ServerProgram> {
  return version === 'today' ? OUR_COMMAND : (await buildRelease()).server
}

/** Imports `conclave/recipes`. The type is today's: use only what the version had. */
export async function importRecipes(version: Version): Promise<typeof recipes> {
  return version === 'today' ? recipes : (await buildRelease()).importRecipes()
}

/** Starts a cluster of one member. */
export async function startMember(version: Version, ...flags: string[]): Promise<ProcessCluster> {
  const cluster = await ProcessCluster.start(1, { server: await getServer(version), flags })
  cleanups.push(() => cluster.stop())
  return cluster
}

/** Starts an instance of the service `orders`, with a client of the same version. */
export async function startService(
  version: Version,
  { endpoints }: { readonly endpoints: string[] },
  options: ConnectOptions = {},
  instance: string = version,
): Promise<recipes.Coordinator> {
  const { Coordinator } = await importRecipes(version)
  const clientOptions = { log: silentLog, timeoutMs: PATIENT_MS, ...options }
  const app = new Coordinator({
    service: 'orders',
    instance,
    ttlSeconds: 60,
    endpoints,
    clientOptions,
  })
  cleanups.push(() => app.close())
  await app.ready()
  return app
}

/** Runs the `conclave` command, and expects it to succeed. */
export async function runConclave(version: Version, ...args: string[]): Promise<void> {
  const command = version === 'today' ? conclave : (await buildRelease()).command
  const { code, stderr } = await runQuickly(command, [
    `--command-timeout=${PATIENT_MS}ms`,
    `--dial-timeout=${PATIENT_MS}ms`,
    ...args,
  ])
  expect({ code, stderr }).toEqual({ code: 0, stderr: expect.any(String) })
}
