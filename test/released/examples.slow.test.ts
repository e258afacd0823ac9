/** The examples from the released documentation still compile and run. */

import { describe } from '@jest/globals'
import { examplesOf, testExamples } from '../support/docs/run-examples.js'

describe('released examples', () => testExamples(examplesOf('test/released/examples.md')))
