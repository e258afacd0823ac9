/** Runs the built package on each major version of NestJS, which `.ci/run` installs in `NESTJS_DIR`. */

import { cp, mkdtemp, rm, symlink } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { expect, test } from '@jest/globals'
import { cleanups } from '../../support/cleanups.js'
import { runNode } from '../../support/packed.js'
import { describeWithTools } from '../../support/skip.js'

const { NESTJS_DIR } = process.env

async function runApplications(major: number, ...kinds: string[]): Promise<unknown> {
  const outer = await mkdtemp(join(tmpdir(), 'conclave-nestjs-'))
  cleanups.push(() => rm(outer, { recursive: true, force: true }))
  const project = join(outer, 'project')
  for (const path of ['dist/package', 'package.json'])
    await cp(path, join(project, path), { recursive: true })
  await cp('test/process/frameworks/nest-application.mjs', join(project, 'main.mjs'))
  // Node finds NestJS in the nearer folder, and our own dependencies in the other.
  await symlink(resolve(NESTJS_DIR!, `${major}/node_modules`), join(project, 'node_modules'))
  await symlink(resolve('node_modules'), join(outer, 'node_modules'))
  const output = await runNode(['main.mjs', ...kinds], project)
  expect(output).toMatchObject({ code: 0, stderr: '' })
  return JSON.parse(output.stdout)
}

describeWithTools({ NESTJS_DIR }, 'NestJS', () => {
  test.each([10, 11, 12])(
    '%i: each kind of application registers, uses the coordinator in each hook, and closes in order',
    async (major) => {
      const events = ['resigned', 'destroyed', 'finished', 'disconnected']
      const right = { port: 7000, events, hooks: 4 * 5, warnings: [] }
      const expected = { standalone: right, microservice: right, hybrid: right }
      expect(await runApplications(major, ...Object.keys(expected))).toEqual(expected)
    },
  )
})
