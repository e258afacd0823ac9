/** Hashes that other bcrypt libraries have made. */

import { expect, test } from '@jest/globals'
import { bcryptPasswords } from './passwords-bcrypt.js'

test.each(['2a', '2b', '2x', '2y'])(
  'a hash of version %s matches only its password',
  async (version) => {
    const hash = `$${version}${(await bcryptPasswords.hash('sécret', 4)).slice(3)}`
    expect(await bcryptPasswords.verify('sécret', hash)).toBe(true)
    expect(await bcryptPasswords.verify('secret', hash)).toBe(false)
  },
)
