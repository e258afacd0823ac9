/**
 * Loaded into a member with `--import`, to fake faults of its machine. The query of this file's URL
 * chooses them: `writeMs` delays each log write, `version` replaces the release number, and SIGUSR2
 * moves the wall clock by `clockMs`, or back. With `hangWhile`, log writes wait while the file
 * `<hangWhile>/<pid>` exists.
 */

import fs from 'node:fs'
import { registerHooks, syncBuiltinESMExports } from 'node:module'
import { CONCLAVE_VERSION } from '../../server/config/version.js'

const { writeMs, version, clockMs, hangWhile } = Object.fromEntries(
  new URL(import.meta.url).searchParams,
)

if (writeMs !== undefined) {
  const { writev } = fs
  const delayed = (...args: Parameters<typeof writev>) =>
    setTimeout(writev, Number(writeMs), ...args)
  Object.assign(fs, { writev: delayed })
  syncBuiltinESMExports()
}

if (hangWhile !== undefined) {
  const { writev } = fs
  const held = (...args: Parameters<typeof writev>): unknown =>
    fs.existsSync(`${hangWhile}/${process.pid}`) ? setTimeout(held, 20, ...args) : writev(...args)
  Object.assign(fs, { writev: held })
  syncBuiltinESMExports()
}

if (version !== undefined)
  registerHooks({
    load(url, context, next) {
      const loaded = next(url, context)
      if (!url.includes('/package/command/')) return loaded
      const literal = new RegExp(`(?<=["'\`])${RegExp.escape(CONCLAVE_VERSION)}(?=["'\`])`, 'g')
      return { ...loaded, source: String(loaded.source).replace(literal, version) }
    },
  })

if (clockMs !== undefined) {
  const { now } = Date
  let shiftMs = 0
  Date.now = () => now() + shiftMs
  process.on('SIGUSR2', () => {
    shiftMs = Number(clockMs) - shiftMs
  })
}
