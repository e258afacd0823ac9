/**
 * Sets the time limit for each test of the project `sim`. CI runs these tests with a low priority, so
 * they get a tenth of a core until the slow tests end.
 */

import { jest } from '@jest/globals'

jest.setTimeout(20 * 60_000)
