/** Names that several entry points export. */

import { expect, test } from '@jest/globals'
import * as client from '../../client/index.js'
import * as recipes from '../../recipes/index.js'

test('no name is exported by both the client and the recipes', () => {
  const shared = Object.keys(client).filter((name) => Object.hasOwn(recipes, name))
  expect(shared).toEqual([])
})

test('the gRPC services have unique names', () => {
  expect(client.LockService.lock.path).toBe('/v3lockpb.Lock/Lock')
  expect(client.ElectionService.campaign.path).toBe('/v3electionpb.Election/Campaign')
})
