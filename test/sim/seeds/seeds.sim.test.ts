/**
 * Reruns simulations that once failed, which must pass.
 *
 * Each JSON file holds a plan, the settings of one run, reduced to what the failure needed. `npm
 * run sim -- --shrink SEED` creates such a file; its description explains the bug.
 */

import { readdirSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { afterAll, describe, expect, test } from '@jest/globals'
import { sampleCases } from '../../support/depth.js'
import { readPlan, type StoredPlan } from '../command/plan-file.js'
import { SeedProcess } from '../command/seed-process.js'

const directory = resolve('test/sim/seeds')
const program = pathToFileURL('dist/test/sim/command/worker.js')
const files = readdirSync(directory).filter((name) => name.endsWith('.json'))

describe('stored plans', () => {
  const seedProcess = new SeedProcess({ program })
  afterAll(() => seedProcess.kill())

  for (const file of sampleCases(files, 1)) {
    const stored: StoredPlan = JSON.parse(readFileSync(join(directory, file), 'utf8'))

    test(`${file}: ${stored.description}`, async () => {
      const outcome = await seedProcess.run({ subject: { plan: readPlan(join(directory, file)) } })
      expect(outcome?.result.violation).toBeUndefined()
    })
  }

  test('have a description of the bug', () => {
    const plans = files.map((file) => JSON.parse(readFileSync(join(directory, file), 'utf8')))
    expect(plans.filter(({ description }) => description === '')).toEqual([])
  })
})
