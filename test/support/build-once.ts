/** Shares a build between test files, which run in several processes. */

import { existsSync } from 'node:fs'
import { mkdir, open, writeFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { join } from 'node:path'

const { waitForLock } = createRequire(import.meta.url)('fs-native-extensions') as {
  waitForLock(descriptor: number): Promise<void>
}

/** Each wait for a lock takes a thread of the pool, which the holder needs too. */
const builds = new Map<string, Promise<void>>()

/** Creates a directory and lets `build` fill it, unless an earlier call has completed that. */
export function buildOnce(directory: string, build: () => Promise<unknown>): Promise<void> {
  if (!builds.has(directory)) builds.set(directory, buildUnderLock(directory, build))
  return builds.get(directory)!
}

async function buildUnderLock(directory: string, build: () => Promise<unknown>): Promise<void> {
  await mkdir(directory, { recursive: true })
  const lock = await open(join(directory, 'lock'), 'a+')
  try {
    await waitForLock(lock.fd)
    if (existsSync(join(directory, 'complete'))) return
    await build()
    await writeFile(join(directory, 'complete'), '')
  } finally {
    await lock.close()
  }
}
