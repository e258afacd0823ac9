/** The pages on running a server list every flag. */

import { readFile } from 'node:fs/promises'
import { expect, test } from '@jest/globals'
import { SERVER_FLAGS } from '../../server/cli/server-flags.js'

test('docs/server.md and docs/tls.md list every flag of conclave server', async () => {
  const page = (await readFile('docs/server.md', 'utf8')) + (await readFile('docs/tls.md', 'utf8'))
  const missing = Object.keys(SERVER_FLAGS).filter((flag) => !page.includes(`\`--${flag}\``))
  expect(missing).toEqual([])
})
