/** Runs members, services and commands of a released version or of this one, until the test ends. */

import { expect } from '@jest/globals'
import { silentLog } from '../../client/host/log.js'
import type { ConnectOptions } from '../../client/index.js'
import * as recipes from '../../recipes/index.js'
import { cleanups } from '../support/cleanups.js'
import { PATIENT_MS } from '../support/client/patient.js'
import { IS_FULL } from '../support/depth.js'
import {
  OUR_COMMAND,
  ProcessCluster,
  type ServerProgram,
} from '../support/processes/process-cluster.js'
import { conclave, runQuickly } from '../support/tools/own-command.js'
import { buildRelease, RELEASES } from './released-build.js'

const COMMITS = { '0.3': RELEASES.fourth, '0.4': RELEASES.fifth }

/** A released version whose `Coordinator` has all recipes. */
export type Released = keyof typeof COMMITS
/** The version of a member, a service or a command. */
export type Version = Released | 'today'

/** All values of {@link Released}. */
export const RELEASED = Object.keys(COMMITS) as Released[]

/** Returns an upgrade from each version and a rollback to it, as rows of `test.each`. */
export function listBothWays(...versions: Released[]): [from: Version, to: Version][] {
  return versions.flatMap((version) => [
    [version, 'today'],
    ['today', version],
  ])
}

/** The rows of {@link listBothWays} for all versions. A short run goes back only to the newest. */
export const BOTH_WAYS = listBothWays(...RELEASED).filter(([, to]) => IS_FULL || to !== '0.3')

const buildReleased = (version: Released) => buildRelease(COMMITS[version])

/** Returns the program that runs a member. */
export async function getServer(version: Version): Promise<ServerProgram> {
  return version === 'today' ? OUR_COMMAND : (await buildReleased(version)).server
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
  const { Coordinator } =
    version === 'today' ? recipes : await (await buildReleased(version)).importRecipes()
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
  const command = version === 'today' ? conclave : (await buildReleased(version)).command
  const { code, stderr } = await runQuickly(command, [
    `--command-timeout=${PATIENT_MS}ms`,
    `--dial-timeout=${PATIENT_MS}ms`,
    ...args,
  ])
  expect({ code, stderr }).toEqual({ code: 0, stderr: expect.any(String) })
}
