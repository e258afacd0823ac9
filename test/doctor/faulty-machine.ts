/**
 * Loaded into a member with `--import`, to fake faults of its machine. The query of this file's URL
 * chooses them: `writeMs` delays each log write, `version` replaces the release number, and SIGUSR2
 * moves the wall clock by `clockMs`, or back.
 */

import fs from 'node:fs'
import { register, syncBuiltinESMExports } from 'node:module'

const { writeMs, version, clockMs } = Object.fromEntries(new URL(import.meta.url).searchParams)

if (writeMs !== undefined) {
  const { writev } = fs
  const delayed = (...args: Parameters<typeof writev>) =>
    setTimeout(writev, Number(writeMs), ...args)
  Object.assign(fs, { writev: delayed })
  syncBuiltinESMExports()
}

if (version !== undefined) {
  const hooks = `export async function load(url, context, next) {
    const loaded = await next(url, context)
    if (!url.endsWith('/version.js')) return loaded
    const source = String(loaded.source).replace(/(CONCLAVE_VERSION = )"[^"]*"/, '$1"${version}"')
    return { ...loaded, source }
  }`
  register(`data:text/javascript,${encodeURIComponent(hooks)}`)
}

if (clockMs !== undefined) {
  const { now } = Date
  let shiftMs = 0
  Date.now = () => now() + shiftMs
  process.on('SIGUSR2', () => {
    shiftMs = Number(clockMs) - shiftMs
  })
}
