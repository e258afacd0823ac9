/**
 * Makes a process on Linux see macOS, as the sources of libuv, LMDB and `fs-native-extensions`
 * describe it: there is no /proc, locks cover only whole files, and only a sync flushes the drive's
 * cache. With `DRIVE_DIR`, each sync of a file copies it there, as a power failure would leave it.
 */

import fs from 'node:fs'
import { createRequire, syncBuiltinESMExports } from 'node:module'
import { basename, join } from 'node:path'
import 'lmdb'

const require = createRequire(import.meta.url)
const findBinding = (platform: string) =>
  require.resolve(`fs-native-extensions/prebuilds/${platform}/fs-native-extensions.node`)

const linux = require(findBinding(`linux-${process.arch}`))
const exports = {
  tryLock(fd: number, offset: number, length: number, exclusive: boolean): void {
    if (offset !== 0 || length !== 0)
      throw Object.assign(new Error('invalid argument'), { code: 'EINVAL' })
    linux.tryLock(fd, 0, 0, exclusive)
  },
}
require.cache[findBinding(`darwin-${process.arch}`)] = { exports, loaded: true } as NodeJS.Module

const { fsync, readFileSync } = fs
const drive = process.env['DRIVE_DIR']
Object.assign(fs, {
  readFileSync(path: string | URL, options: BufferEncoding) {
    return readFileSync(String(path).startsWith('/proc/') ? '/no-proc' : path, options)
  },
  fsync(fd: number, done: fs.NoParamCallback) {
    const path = fs.readlinkSync(`/proc/self/fd/${fd}`)
    if (drive && fs.fstatSync(fd).isFile()) fs.copyFileSync(path, join(drive, basename(path)))
    fsync(fd, done)
  },
})
syncBuiltinESMExports()
Object.defineProperty(process, 'platform', { value: 'darwin' })
