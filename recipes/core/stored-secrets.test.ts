/** Which stored records are searched for secrets when they are read. */

import { expect, test } from '@jest/globals'
import { hideOldSecrets, markHidden } from './stored-secrets.js'

const [OPEN, HIDDEN] = ['http://a/?key=s3cret', 'http://a/?key=***']
const createRecords = (text: string) => [
  { error: text, attempts: 1 },
  { note: text },
  { log: text },
  { failure: { message: text, causes: [{ message: text }] } },
]

test('only records without the note are searched', () => {
  expect(createRecords(OPEN).map(hideOldSecrets)).toEqual(createRecords(HIDDEN))
  expect(createRecords(OPEN).map(markHidden).map(hideOldSecrets)).toEqual(createRecords(OPEN))
})
