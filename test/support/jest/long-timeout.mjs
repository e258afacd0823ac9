/** Gives the tests of the project `sim` 20 minutes each, because CI runs them with a low priority. */

import { jest } from '@jest/globals'

jest.setTimeout(1_200_000)
