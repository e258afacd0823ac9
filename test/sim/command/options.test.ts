/** Tests for the command line of `npm run sim` and its usage errors. */

import { describe, expect, test } from '@jest/globals'
import { UsageError } from '../../support/command-line.js'
import { readOptions } from './options.js'

describe('the command line', () => {
  test('runs the seeds 1 to 100 by default', () => {
    expect(readOptions([])).toMatchObject({ kind: 'batch', from: 1, seeds: 100 })
  })

  test('accepts all options of a batch', () => {
    const argv = '--seeds 5000 --from 7 --jobs 3 --minutes 2.5 --json out.json'
    expect(readOptions(argv.split(' '))).toEqual({
      kind: 'batch',
      seeds: 5000,
      from: 7,
      jobs: 3,
      minutes: 2.5,
      json: 'out.json',
    })
  })

  test.each([
    ['--seed 17 --trace', { kind: 'one', subject: { seed: 17 }, trace: true }],
    ['--plan a.json', { kind: 'one', subject: { file: 'a.json' }, trace: false }],
    ['--seed 3 --canary lost', { kind: 'one', subject: { seed: 3 }, canary: 'lost' }],
    ['--seed 3 --print-plan', { kind: 'print-plan', subject: { seed: 3 } }],
    ['--shrink 12 --minutes 1', { kind: 'shrink', subject: { seed: 12 }, minutes: 1 }],
    ['--shrink a.json', { kind: 'shrink', subject: { file: 'a.json' } }],
    ['--canary all --seeds 9', { kind: 'canary', name: 'all', seeds: 9, from: 1 }],
    ['--canary lost', { kind: 'canary', name: 'lost', seeds: undefined }],
    ['--workload queue', { kind: 'batch', workload: 'queue' }],
    ['--shrink 3 --workload queue', { subject: { seed: 3, workload: 'queue' } }],
    ['--help', { kind: 'help' }],
  ])('parses %s', (line, command) => {
    expect(readOptions(line.split(' '))).toMatchObject(command)
  })

  test.each([
    ['--seeds some', /--seeds must be a whole number of at least 1, not "some"/],
    ['--seeds 0', /at least 1/],
    ['--from -1', /--from/],
    ['--minutes never', /--minutes must be a number above 0, such as 0.5 or 10, not "never"/],
    ['--jobs 0', /--jobs must be a whole number of at least 1/],
    ['--trace', /add --seed S or --plan FILE/],
    ['--seed 1 --plan a.json', /mutually exclusive/],
    ['--print-plan', /needs --seed S or --plan FILE/],
    ['--seed 1 --minutes 3', /--minutes does not apply to this command; see --help/],
    ['--sed 1', /Unknown option '--sed'.*; see --help/],
    ['--workload cron', /must be queue, stalls, discovery or shards, not "cron"/],
    ['--workload queue --plan a.json', /needs a seed/],
    ['17', /see --help/],
  ])('%s causes a usage error with an explanation', (line, sentence) => {
    expect(() => readOptions(line.split(' '))).toThrow(UsageError)
    expect(() => readOptions(line.split(' '))).toThrow(sentence)
  })
})
