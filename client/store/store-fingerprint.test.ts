/** A fingerprint notices a replaced store, whenever the client saw the lost write. */

import { expect, test } from '@jest/globals'
import { RangeResponse } from '../wire/generated/rpc.js'
import { StoreFingerprint } from './store-fingerprint.js'

const pair = (modRevision: number, text: string) => ({
  key: Buffer.from('k'),
  value: Buffer.from(text),
  modRevision,
})

/** `see`: a write that is lost, `new`: one of the next store, `break`: a stream breaks, `ok`: a check has ended. */
test.each([
  'see break new',
  'break see break new',
  'break see ok break new',
  'see break new break new break new break new break new break',
])('after %s', async (steps) => {
  const fingerprint = new StoreFingerprint({
    read: async ({ revision }) =>
      RangeResponse.create({ header: { revision: 99 }, kvs: [pair(revision!, 'new')] }),
    sleep: async () => {},
  })
  for (const [i, step] of ['new', ...steps.split(' ')].entries())
    if (step === 'break') fingerprint.freeze()
    else if (step === 'ok') fingerprint.unfreeze()
    else fingerprint.remember(pair(i + 1, step))
  expect(await fingerprint.check()).toMatchObject({ isSame: false })
})
