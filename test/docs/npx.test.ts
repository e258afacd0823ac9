/**
 * No file advises running the command through npx without `--no`. The package is not published, so
 * outside of a project that has installed it, npx would fetch whichever package has that name.
 */

import { spawnSync } from 'node:child_process'
import { expect } from '@jest/globals'
import { testWithTools } from '../support/skip.js'

const RUNNERS = '(npx|npm exec|dlx|bunx)'
const FETCHES_PACKAGE = `${RUNNERS}( +(-y|--yes|--))* +conclave`

const git = (...args: string[]) => spawnSync('git', args, { encoding: 'utf8' })
const isClone = git('ls-files', '--error-unmatch', 'package.json').status === 0

testWithTools(
  { 'a git clone': isClone },
  'no file advises a command that could fetch a package',
  () => {
    const { stdout, status } = git(
      'grep',
      '--line-number',
      '--only-matching',
      '-E',
      FETCHES_PACKAGE,
    )
    expect({ stdout, status }).toEqual({ stdout: '', status: 1 })
  },
)
